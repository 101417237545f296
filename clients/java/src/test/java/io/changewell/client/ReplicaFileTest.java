package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReplicaFileTest {
    @TempDir
    private Path folder;
    private final List<String> problems = new ArrayList<>();
    private long nanoTime;
    private Copy copy = Copy.NONE.apply(List.of(new Edit.Identity("c", "1", "acme")), 1);

    private ReplicaFile open() {
        return open("acme");
    }

    private ReplicaFile open(String tenant) {
        return new ReplicaFile(folder, tenant, problems::add, () -> nanoTime);
    }

    private Path file() {
        return folder.resolve(ReplicaFile.nameOf("acme"));
    }

    private void sleep(Duration time) {
        nanoTime += time.toNanos();
    }

    private void put(ReplicaFile file, String key, String text) {
        long revision = copy.revision + 1;
        copy = copy.apply(List.of(new Edit.Put("s", key, new Row(text, revision, 0))), revision);
        file.write(new Blocks.Saved(copy, System.currentTimeMillis()), false);
    }

    private long storedRevision() {
        return open().read().copy.revision;
    }

    private void changeModificationTime(Path file, Duration age) throws IOException {
        Files.setLastModifiedTime(file, FileTime.from(Instant.now().minus(age)));
    }

    @Test
    void keepsTheCopiesOfSeveralTenantsInOneFolder() throws IOException {
        put(open(), "a", "1");
        String other = "acme/" + "é".repeat(250);
        assertNull(open(other).read());
        Copy otherCopy = Copy.NONE.apply(List.of(new Edit.Identity("c", "2", other)), 7);
        open(other).write(new Blocks.Saved(otherCopy, 0), false);
        assertEquals(copy.revision, storedRevision());
        assertEquals(7, open(other).read().copy.revision);
        assertEquals(List.of(), problems);
        // The Node.js library uses the same name.
        assertEquals("replica-822b33ad87c148a0", ReplicaFile.nameOf("acme"));
    }

    @Test
    void ignoresTheCopyOfAnotherTenant() throws IOException {
        put(open(), "a", "1");
        Files.move(file(), folder.resolve(ReplicaFile.nameOf("other")));
        assertNull(open("other").read());
    }

    @Test
    void appendsChangesAndReplacesAFileThatIsMostlySuperseded() throws IOException {
        ReplicaFile file = open();
        put(file, "a", "1");
        Object first = Files.getAttribute(file(), "unix:ino");
        put(file, "b", "1");
        assertEquals(first, Files.getAttribute(file(), "unix:ino"));
        String text = "\"" + "x".repeat(100_000) + "\"";
        for (int i = 0; i < 100; i++) put(file, "b", text);
        assertTrue(Files.size(file()) < 1_500_000);
        assertEquals(copy.revision, storedRevision());
        assertEquals(1, Files.list(folder).count());
    }

    @Test
    void storesACopyWithoutChangesOnceAMinuteAndAtTheEnd() {
        ReplicaFile file = open();
        put(file, "a", "1");
        file.write(new Blocks.Saved(copy.apply(List.of(), 50), 0), false);
        assertEquals(2, storedRevision());
        sleep(Duration.ofSeconds(61));
        file.write(new Blocks.Saved(copy.apply(List.of(), 60), 0), false);
        assertEquals(60, storedRevision());
        file.write(new Blocks.Saved(copy.apply(List.of(), 70), 0), true);
        assertEquals(70, storedRevision());
    }

    @Test
    void leavesTheFileToAnotherProcessUntilThatProcessHasEnded() {
        ReplicaFile file = open();
        put(file, "a", "1");
        ReplicaFile other = open();
        put(other, "a", "2");
        file.check();
        put(file, "a", "3");
        file.check();
        assertEquals(3, storedRevision(), "the other process has time to store the change");
        other.write(new Blocks.Saved(copy, 7), false);
        file.check();
        assertEquals(7, open().read().confirmedAt);
        put(file, "a", "4");
        file.check();
        file.check();
        assertEquals(5, storedRevision());
        put(file, "a", "5");
        assertEquals(6, storedRevision());
        assertEquals(List.of(), problems);
    }

    @Test
    void replacesAFileThatNoProcessMaintains() throws IOException {
        ReplicaFile file = open();
        put(file, "a", "1");
        put(open(), "a", "2");
        changeModificationTime(file(), Duration.ofMinutes(4));
        file.check();
        assertEquals(2, storedRevision());
        Files.delete(file());
        file.check();
        assertEquals(2, storedRevision());
    }

    @Test
    void keepsTheNewerFileOfAnotherProcessDuringAnOutage() throws IOException {
        ReplicaFile file = open();
        file.write(new Blocks.Saved(copy, Instant.now().minus(Duration.ofMinutes(5)).toEpochMilli()), false);
        put(open(), "a", "1");
        changeModificationTime(file(), Duration.ofMinutes(4));
        file.check();
        assertEquals(2, storedRevision());
    }

    @Test
    void keepsTheNewerFileOfAnotherProcessAtTheEnd() {
        ReplicaFile file = open();
        put(file, "a", "1");
        Copy own = copy;
        put(open(), "a", "2");
        file.write(new Blocks.Saved(own, 0), true);
        assertEquals(3, storedRevision());
    }

    @Test
    void reportsAnErrorAndTriesAgainAfterAMinute() throws IOException {
        Path parent = folder;
        folder = parent.resolve("data");
        Files.writeString(folder, "This file is in the way.");
        ReplicaFile file = open();
        put(file, "a", "1");
        assertEquals(1, problems.size());
        assertTrue(problems.get(0).startsWith("The copy cannot be stored: "), problems.get(0));
        Files.delete(folder);
        put(file, "a", "2");
        assertFalse(Files.exists(folder));
        sleep(Duration.ofSeconds(61));
        put(file, "a", "3");
        assertEquals(copy.revision, storedRevision());
        assertNull(problems.get(1));
        assertEquals(2, problems.size());
    }

    @Test
    void deletesTheFileWhenTheDataIsCleared() {
        ReplicaFile file = open();
        put(file, "a", "1");
        file.write(new Blocks.Saved(new Copy(null, 9, null), 0), false);
        assertFalse(Files.exists(file()));
        put(file, "a", "2");
        assertEquals(copy.revision, storedRevision());
    }

    @Test
    void deletesOldUnfinishedFiles() throws IOException {
        Path old = Files.createFile(folder.resolve("replica.00000001.new"));
        Path recent = Files.createFile(folder.resolve("replica.00000002.new"));
        changeModificationTime(old, Duration.ofHours(2));
        put(open(), "a", "1");
        assertFalse(Files.exists(old));
        assertTrue(Files.exists(recent));
    }
}
