# SPDX-License-Identifier: Apache-2.0
# The start of a bash script that runs long campaigns. It ends with `exit "$failed"`.
export LEAT=${LEAT:-build/crash/runtime/app/leat}
failed=0

# report TITLE COMMAND...: the command's last line, or all of them if it fails.
report() {
    printf '%-32s ' "$1"
    if out=$("${@:2}" 2>&1) || [ $? = 77 ]; then
        tail -n 1 <<<"$out"
    else
        printf 'FAILED\n%s\n' "$out"
        failed=1
    fi
}
