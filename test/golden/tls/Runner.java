// SPDX-License-Identifier: Apache-2.0
//
// Runs many servers or clients in turn in one Java process, because a new process is slow. Each line
// of standard input is the path of a file with settings, or empty to stop what runs. The answer to
// each is "done" or "failed".
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.Reader;
import java.util.Properties;

abstract class Runner {
    abstract void start(String path) throws Exception;

    abstract void stop() throws Exception;

    final void serve() throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                if (line.isEmpty()) {
                    stop();
                } else {
                    start(line);
                }
                out.println("done");
            } catch (Exception e) {
                e.printStackTrace();
                out.println("failed");
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static Properties read(String path) throws Exception {
        Properties settings = new Properties();
        try (Reader reader = new FileReader(path)) {
            settings.load(reader);
        }
        return settings;
    }
}
