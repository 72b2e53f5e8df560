//! Expiry warnings for certificates and the CA.

use std::path::Path;

use dynamo_ops::findings::authorities::{EARLIER, newest};
use dynamo_transport::authority::AuthorityInfo;
use dynamo_transport::{Clock, Identity};
use dynamo_types::wire::node::ValidityPeriod;

use crate::units::{count, format_duration};

/// Certificates that expire within this many days should be renewed.
pub(crate) const SOON_DAYS: u64 = 30;

const DAY_S: u64 = 86_400;

/// The warning for a certificate that expires within [`SOON_DAYS`], or later if it is short-lived. `whose` starts the sentence.
pub(crate) fn warning(whose: &str, identity: &Identity, clock: &Clock) -> Option<String> {
    let soon_ms = ValidityPeriod::from_seconds(identity.not_before, identity.not_after)
        .warning_ms(SOON_DAYS * DAY_S * 1000);
    let when = describe_expiry(identity.not_after, soon_ms / 1000, clock)?;
    Some(format!("{whose} certificate {when}; renew it with `dynamo-ctl cert renew`"))
}

/// The expiry warning for the newest CA in a file. It starts earlier than for certificates, because rotating
/// a CA takes longer.
pub(crate) fn of_authority(ca: &Path, clock: &Clock) -> Option<String> {
    let all = AuthorityInfo::all_in(&dynamo_transport::read_pem(ca).ok()?).ok()?;
    let last = newest(&all, |authority| authority.not_before)?;
    let when = describe_expiry(last.not_after, SOON_DAYS * EARLIER * DAY_S, clock)?;
    Some(format!("the cluster's CA {when}; see dynamo-authority(7) to rotate it"))
}

fn describe_expiry(until: u64, soon_s: u64, clock: &Clock) -> Option<String> {
    let Some(left_s) = until.checked_sub(clock.now()).filter(|left_s| *left_s > 0) else {
        return Some("has expired".to_owned());
    };
    let days = left_s / DAY_S;
    let left = if days == 0 { format_duration(left_s * 1000) } else { count(days, "day") };
    (left_s < soon_s).then(|| format!("expires in {left}"))
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Subject, Window};
    use dynamo_types::id::ClusterId;

    use super::*;

    #[test]
    fn warns_in_the_last_month_and_after_expiry() {
        let now = Clock::system().now();
        let authority = Authority::create(ClusterId(1), Window::days_from(now, 3650)).unwrap();
        let warning_for = |days: u32, left_s: u64| {
            let issued = authority
                .issue(&Subject::Admin("ann".parse().unwrap()), Window::days_from(now, days))
                .unwrap();
            let until = issued.identity.not_after;
            warning("your", &issued.identity, &Clock::new(move || until - left_s))
        };
        assert_eq!((warning_for(365, 31 * DAY_S), warning_for(1, DAY_S / 2)), (None, None));
        assert!(warning_for(365, 10 * DAY_S).unwrap().starts_with("your certificate expires in 10 days; "));
        assert!(warning_for(1, 7_260).unwrap().starts_with("your certificate expires in 2h1m; "));
        assert!(warning_for(1, 0).unwrap().starts_with("your certificate has expired; "));
    }
}
