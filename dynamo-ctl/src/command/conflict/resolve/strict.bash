# shellcheck shell=bash
# Runs before a merge command, and ends it if any of its commands fails.
#
# `set -o pipefail` is not enough. It misses a failure in a loop or in `$(...)`, and takes the closed pipe before `head`
# or `grep -q` for a failure, which would change the branch that `if` takes.

# Keep the meaning that the command has in sh.
set +o posix +o braceexpand
if [ /bin/sh -ef /bin/dash ]; then shopt -s xpg_echo; fi

# Takes exit statuses. 141 is death by SIGPIPE.
dynamo_check() {
    local status
    for status; do
        case $status in 0 | 141) continue ;; esac
        trap - DEBUG EXIT
        # The status of a subshell can be lost, as in `echo "$(false)"`.
        if [ "$BASH_SUBSHELL" != 0 ]; then kill -s USR1 $$; fi
        exit "$status"
    done
}

# Checks all but the last command of the previous pipeline. The last may be a condition, which ERR recognises.
dynamo_check_pipeline() {
    dynamo_check "${@:1:$#-1}"
    # A subshell does not inherit this trap.
    if [ "${dynamo_subshell-}" != "$BASH_SUBSHELL" ]; then
        dynamo_subshell=$BASH_SUBSHELL
        trap 'dynamo_check_pipeline "${PIPESTATUS[@]}"' EXIT
    fi
}

set -o errtrace -o functrace
trap 'dynamo_check "${PIPESTATUS[@]}" 1' USR1
trap 'dynamo_check "$?"' ERR
trap 'dynamo_check_pipeline "${PIPESTATUS[@]}"' DEBUG RETURN
