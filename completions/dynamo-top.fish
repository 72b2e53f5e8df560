# Completions of dynamo-top for fish. Candidates come from the program itself.

function __dynamo_top_complete
    set -l words (commandline -opc)
    set -l begun (commandline -ct)
    set -l program $words[1]
    command -q -- $program; or set program dynamo-top
    set -l reply (command $program __complete fish $words "$begun" 2>/dev/null); or return
    switch "$reply[1]"
        case 'file *' 'folder *'
            set -l behind (string split ' ' -- $reply[1])[2]
            set -l prefix (string sub -l $behind -- "$begun")
            set -l rest (string sub -s (math $behind + 1) -- "$begun")
            for path in (if string match -q 'folder*' -- $reply[1]; __fish_complete_directories "$rest" ''; else; __fish_complete_path "$rest"; end)
                echo -- "$prefix$path"
            end
        case '*'
            for line in $reply[2..]
                echo -- $line
            end
    end
end

complete -c dynamo-top -f -a '(__dynamo_top_complete)'
