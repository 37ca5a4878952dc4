// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import org.apache.kafka.common.utils.internals.Exit;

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

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        Exit.setExitProcedure((status, message) -> {
            code = code == null ? status : code;
            // Some tools catch this error, and print it.
            System.setOut(new PrintStream(OutputStream.nullOutputStream()));
            System.setErr(System.out);
            throw new Exited();
        });
        Exit.setShutdownHookAdder((name, hook) -> { });
        for (String line; (line = lines.readLine()) != null;) {
            run(line.split("\t"));
        }
        Runtime.getRuntime().halt(0);
    }
}
