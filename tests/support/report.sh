# SPDX-License-Identifier: Apache-2.0
# Sourced by the bash scripts that run long campaigns. They must end with `exit "$failed"`.
export LEAT=${LEAT:-build/crash/runtime/app/leat}
failed=0 steps=0

# report TITLE COMMAND...: prints the command's last line, or all its output if it fails. With a
# directory in LEAT_PASSED, a step that passes is recorded there, and is not run again.
report() {
    local record=${LEAT_PASSED:+$LEAT_PASSED/${0//\//-}-$((steps += 1))} start=$SECONDS out code=0
    printf '%-32s ' "$1"
    if [ -f "$record" ]; then
        echo "passed earlier: $(cat "$record")"
        return
    fi
    out=$("${@:2}" 2>&1) || code=$?
    if [ $code != 0 ] && [ $code != 77 ]; then
        printf 'FAILED\n%s\n' "$out"
        failed=1
        return
    fi
    [ $code = 0 ] || record= # a skipped step is tried again
    echo "$(tail -n 1 <<<"$out") ($((SECONDS - start)) s)" | tee ${record:+"$record"}
}
