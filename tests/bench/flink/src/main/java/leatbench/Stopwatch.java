// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;

/**
 * Measures a job from its first record to the last flush of a sink, by the clock and by the CPU
 * time of this process and the broker. Starting and stopping the cluster is not measured.
 */
final class Stopwatch {
    private record Instant(long wallNanos, long cpuNanos, long compilerNanos) {
    }

    private static final File[] COMPILERS =
        new File("/proc/self/task").listFiles(thread -> read(thread, "comm").contains("Compiler"));
    private static ProcessHandle broker;
    private static volatile Instant start;
    private static Instant end;

    private Stopwatch() {
    }

    private static long cpuNanos(ProcessHandle process) {
        return process.info().totalCpuDuration().orElseThrow().toNanos();
    }

    /** Returns the CPU time of the JIT compiler's threads. */
    private static long compilerNanos() {
        long sum = 0;
        for (File thread : COMPILERS) {
            sum += Long.parseLong(read(thread, "schedstat").split(" ")[0]);
        }
        return sum;
    }

    /** Reads a file of a thread, or returns "0" if the thread has ended. */
    private static String read(File thread, String name) {
        try {
            return Files.readString(thread.toPath().resolve(name));
        } catch (IOException e) {
            return "0";
        }
    }

    private static Instant now() {
        return new Instant(System.nanoTime(), cpuNanos(ProcessHandle.current()) + cpuNanos(broker),
            compilerNanos());
    }

    static synchronized void reset(long brokerPid) {
        broker = ProcessHandle.of(brokerPid).orElseThrow();
        start = null;
        end = null;
    }

    /** Starts the measurement, unless it is running. Called for every record. */
    static void start() {
        if (start == null) {
            start = now();
        }
    }

    /** Ends the measurement. The last call counts. */
    static synchronized void stop() {
        end = now();
    }

    static synchronized double seconds() {
        return (end.wallNanos - start.wallNanos) / 1e9;
    }

    static synchronized double compilerSeconds() {
        return (end.compilerNanos - start.compilerNanos) / 1e9;
    }

    static synchronized double cpuSeconds() {
        return (end.cpuNanos - start.cpuNanos) / 1e9;
    }
}
