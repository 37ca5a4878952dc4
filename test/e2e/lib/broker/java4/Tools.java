// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.function.Consumer;

/**
 * Runs many of Kafka's tools in one JVM. Each line of stdin has a tool's input, its class and its
 * arguments, separated by tabs. The line "exit CODE" follows what the tool prints.
 */
public class Tools {
    static volatile Integer code;
    static final PrintStream OUT = System.out, ERR = System.err;

    static class Exited extends Error {
    }

    static void run(String[] words) throws Exception {
        code = null;
        System.setIn(new ByteArrayInputStream(words[0].replace(' ', '\n').getBytes()));
        try {
            Class.forName(words[1]).getMethod("main", String[].class)
                    .invoke(null, (Object) Arrays.copyOfRange(words, 2, words.length));
        } catch (InvocationTargetException e) {
            if (code == null) {
                e.getCause().printStackTrace();
                code = 1;
            }
        }
        System.setOut(OUT);
        System.setErr(ERR);
        System.out.println("\nexit " + (code == null ? 0 : code));
    }

    // Kafka's class Exit is in another package since 4.4.
    static void hook(String setter, Consumer<Object[]> body) throws Exception {
        Class<?> exit;
        try {
            exit = Class.forName("org.apache.kafka.common.utils.internals.Exit");
        } catch (ClassNotFoundException e) {
            exit = Class.forName("org.apache.kafka.common.utils.Exit");
        }
        Method set = Arrays.stream(exit.getMethods()).filter(m -> m.getName().equals(setter))
                .findAny().get();
        set.invoke(null, Proxy.newProxyInstance(exit.getClassLoader(), set.getParameterTypes(),
                (self, method, given) -> {
                    body.accept(given);
                    return null;
                }));
    }

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        hook("setExitProcedure", given -> {
            code = code == null ? (Integer) given[0] : code;
            // Some tools catch this error, and print it.
            System.setOut(new PrintStream(OutputStream.nullOutputStream()));
            System.setErr(System.out);
            throw new Exited();
        });
        hook("setShutdownHookAdder", given -> { });
        for (String line; (line = lines.readLine()) != null;) {
            run(line.split("\t"));
        }
        Runtime.getRuntime().halt(0);
    }
}
