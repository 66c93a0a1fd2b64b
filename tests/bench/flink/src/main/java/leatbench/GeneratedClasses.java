// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.lang.reflect.Field;
import org.apache.flink.shaded.guava33.com.google.common.base.Equivalence;
import org.apache.flink.table.runtime.generated.CompileUtils;

/**
 * Lets all jobs share the classes that Flink SQL generates, so that a warm-up run also warms those.
 * Flink caches them by their code and the job's class loader. Each run would therefore start in the
 * interpreter and pay for the JIT compiler, which a long-running job does only once.
 */
final class GeneratedClasses {
    private GeneratedClasses() {
    }

    private static Field field(Class<?> type, String name) throws NoSuchFieldException {
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private static Object code(Object key) {
        try {
            return field(key.getClass(), "code").get(key);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Makes the cache compare its keys only by their code. Flink has no setting for this. */
    static void share() throws ReflectiveOperationException {
        Object cache = field(CompileUtils.class, "COMPILED_CLASS_CACHE").get(null);
        Object map = field(cache.getClass(), "localCache").get(cache);
        field(map.getClass(), "keyEquivalence")
            .set(map, Equivalence.equals().onResultOf(GeneratedClasses::code));
    }
}
