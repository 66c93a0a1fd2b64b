# Completion of leat for bash. leat itself says which words fit.
_leat() {
    local words offers offer line=${COMP_LINE:0:COMP_POINT}
    # Not COMP_WORDS, in which = and : separate words. Without -r, read takes "a\ b" for one word.
    read -a words <<< "${line}."
    words[-1]=${words[-1]%.}
    words=("${words[@]/#\~\//$HOME/}")
    mapfile -t offers < <("${words[0]}" completion --words -- "${words[@]:1}" 2>/dev/null)
    COMPREPLY=()
    for offer in "${offers[@]}"; do
        case $offer in
        :files) compopt -o default; continue ;;
        *=) compopt -o nospace ;;
        esac
        printf -v offer %q "${offer#"${words[-1]%"$2"}"}"
        COMPREPLY+=("$offer")
    done
}
complete -F _leat leat
