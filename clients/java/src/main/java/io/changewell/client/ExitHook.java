package io.changewell.client;

import java.lang.Thread.UncaughtExceptionHandler;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Says goodbye for all open replicas when the JVM ends. The hooks exist only while a replica is open. */
final class ExitHook {
    private static final Set<Reporter> REPORTERS = new HashSet<>();
    private static Thread hook;
    /** Null if the main thread has ended before the first replica has opened. */
    private static CrashHandler handler;
    private static volatile boolean hasCrashed;

    private ExitHook() {}

    /** A shutdown hook does not know the exit code. This handler passes the error on, so the output stays the same. */
    private record CrashHandler(Thread main, UncaughtExceptionHandler earlier) implements UncaughtExceptionHandler {
        @Override
        public void uncaughtException(Thread thread, Throwable error) {
            hasCrashed = true;
            earlier.uncaughtException(thread, error);
        }
    }

    /** Returns true if an uncaught exception has ended the main thread. */
    static boolean hasCrashed() {
        return hasCrashed;
    }

    /** Returns true if a thread has called {@code System.exit}. A signal and the end of the last thread do not. */
    static boolean hasCalledExit() {
        return Thread.getAllStackTraces().values().stream().flatMap(Arrays::stream)
            .anyMatch(each -> each.getClassName().equals("java.lang.Runtime") && each.getMethodName().equals("exit"));
    }

    static synchronized void add(Reporter reporter) {
        if (!REPORTERS.add(reporter) || hook != null) return;
        try {
            Thread thread = Mailbox.daemon(ExitHook::run, "changewell-exit");
            Runtime.getRuntime().addShutdownHook(thread);
            hook = thread;
        } catch (IllegalStateException shuttingDown) {
            return;
        }
        Thread main = findMain();
        UncaughtExceptionHandler earlier = main == null ? null : main.getUncaughtExceptionHandler();
        if (earlier == null) return;
        handler = new CrashHandler(main, earlier);
        main.setUncaughtExceptionHandler(handler);
    }

    static synchronized void remove(Reporter reporter) {
        if (!REPORTERS.remove(reporter) || !REPORTERS.isEmpty() || hook == null) return;
        if (handler != null && handler.main.getUncaughtExceptionHandler() == handler) {
            // A thread without a handler returns its group.
            handler.main.setUncaughtExceptionHandler(handler.earlier instanceof ThreadGroup ? null : handler.earlier);
        }
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
        } catch (IllegalStateException shuttingDown) {
            // The JVM has already started its hooks.
        }
        hook = null;
        handler = null;
    }

    /** The replicas stay open, because the hooks of the program run at the same time. */
    private static void run() {
        List<Reporter> reporters;
        synchronized (ExitHook.class) {
            reporters = new ArrayList<>(REPORTERS);
        }
        List<CompletableFuture<Void>> reports = new ArrayList<>();
        for (Reporter reporter : reporters) reports.add(reporter.leave());
        reports.forEach(CompletableFuture::join);
    }

    private static Thread findMain() {
        ThreadGroup root = Thread.currentThread().getThreadGroup();
        while (root.getParent() != null) root = root.getParent();
        Thread[] threads = new Thread[root.activeCount() + 16];
        int count = root.enumerate(threads);
        for (int at = 0; at < count; at++) if (threads[at].getName().equals("main")) return threads[at];
        return null;
    }
}
