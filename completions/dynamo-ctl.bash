# Completions of dynamo-ctl for bash. Candidates come from the program itself.

_dynamo_ctl() {
    local program=$1 reply line
    type -P -- "$program" >/dev/null || program=dynamo-ctl
    COMPREPLY=()
    reply=$("$program" __complete bash "$COMP_WORDBREAKS" "${COMP_LINE:0:COMP_POINT}" 2>/dev/null) || return 0
    case $reply in
        file*) compopt -o default ;;
        folder*) compopt -o dirnames ;;
        *)
            while IFS= read -r line; do
                COMPREPLY+=("$line")
            done < <(printf '%s\n' "$reply" | tail -n +2)
            ;;
    esac
}

complete -F _dynamo_ctl dynamo-ctl
