//! Expiry warnings for certificates and the CA.

use std::path::Path;

use dynamo_client::findings::authorities::{EARLIER, newest};
use dynamo_transport::authority::AuthorityInfo;
use dynamo_transport::{Clock, files};

use crate::units::{count, format_duration};

/// Certificates that expire within this many days should be renewed.
pub(crate) const SOON_DAYS: u64 = 30;

/// The warning for a certificate that expires within [`SOON_DAYS`]. `whose` starts the sentence, and `until`
/// is the expiry in Unix seconds.
pub(crate) fn warning(whose: &str, until: u64, clock: &Clock) -> Option<String> {
    let when = describe_expiry(until, SOON_DAYS, clock)?;
    Some(format!("{whose} certificate {when}; renew it with `dynamo-ctl cert renew`"))
}

/// The expiry warning for the newest CA in a file. It starts earlier than for certificates, because rotating
/// a CA takes longer.
pub(crate) fn of_authority(ca: &Path, clock: &Clock) -> Option<String> {
    let all = AuthorityInfo::all_in(&files::read_pem(ca).ok()?).ok()?;
    let last = newest(&all, |authority| authority.not_before)?;
    let when = describe_expiry(last.not_after, SOON_DAYS * EARLIER, clock)?;
    Some(format!("the cluster's CA {when}; see dynamo-authority(7) to rotate it"))
}

fn describe_expiry(until: u64, soon_days: u64, clock: &Clock) -> Option<String> {
    let Some(left_s) = until.checked_sub(clock.now()).filter(|left_s| *left_s > 0) else {
        return Some("has expired".to_owned());
    };
    let days = left_s / 86_400;
    let left = if days == 0 { format_duration(left_s * 1000) } else { count(days, "day") };
    (days < soon_days).then(|| format!("expires in {left}"))
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Subject, Window};
    use shared::id::ClusterId;

    use super::*;

    #[test]
    fn warns_in_the_last_month_and_after_expiry() {
        let now = Clock::system().now();
        let authority = Authority::create(ClusterId(1), Window::days_from(now, 3650)).unwrap();
        let warning_for = |days: u32| {
            let window = Window::days_from(now, days);
            let issued = authority.issue(&Subject::Admin("ann".parse().unwrap()), window).unwrap();
            warning("your", issued.identity.not_after, &Clock::system())
        };
        assert_eq!(warning_for(365), None);
        let soon = warning_for(10).unwrap();
        assert!(soon.starts_with("your certificate expires in ") && soon.contains("day"), "{soon}");
        let today = warning("your", now + 7_260, &Clock::new(move || now));
        assert!(today.unwrap().starts_with("your certificate expires in 2h1m; "));
        assert!(warning_for(0).unwrap().starts_with("your certificate has expired; "));
    }
}
