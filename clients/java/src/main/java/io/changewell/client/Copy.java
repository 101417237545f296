package io.changewell.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** All data of the tenant at one revision. Immutable. */
final class Copy {
    /** The rows of one collection. The tree is null if there are no keys. */
    static final class Rows {
        final Tree<String, Row> tree;

        Rows(Tree<String, Row> tree) {
            this.tree = tree;
        }
    }

    static final Rows EMPTY = new Rows(null);
    static final Copy NONE = new Copy(null, 0, null);

    /** The tenant, or null if no data has been received yet. */
    final Edit.Identity identity;
    /** The copy contains all changes up to this revision. */
    final long revision;
    /** The rows of each collection by key. A collection without keys has the value {@link #EMPTY}. */
    final Tree<String, Rows> collections;
    /** The trial that {@link #collections} include. */
    final Trial trial;
    /** The same revision without the trial. */
    final Copy committed;

    Copy(Edit.Identity identity, long revision, Tree<String, Rows> collections) {
        this.identity = identity;
        this.revision = revision;
        this.collections = collections;
        trial = Trial.NONE;
        committed = this;
    }

    private Copy(Copy committed, Trial trial, Tree<String, Rows> collections) {
        identity = committed.identity;
        revision = committed.revision;
        this.collections = collections;
        this.trial = trial;
        this.committed = committed;
    }

    /** Returns the committed data with a trial over it. */
    Copy with(Trial next) {
        if (next == Trial.NONE) return committed;
        return new Copy(committed, next, committed.apply(next.edits, revision).collections);
    }

    /** Returns the same data and trial at a later revision. */
    Copy at(long later) {
        Copy next = new Copy(identity, later, committed.collections);
        return trial == Trial.NONE ? next : new Copy(next, trial, collections);
    }

    Tree<String, Row> rows(String collection) {
        Rows rows = Tree.get(collections, collection);
        return rows == null ? null : rows.tree;
    }

    /** Returns the copy with the id of its cluster. */
    Copy of(String clusterId) {
        return new Copy(new Edit.Identity(clusterId, identity.tenantId(), identity.tenant()), revision, collections);
    }

    /** Returns the copy after the edits, which must be in the order of their revisions. It must have no trial. */
    Copy apply(List<Edit> edits, long newRevision) {
        Edit.Identity newIdentity = identity;
        Tree<String, Rows> all = collections;
        Map<String, Draft> drafts = new HashMap<>();
        for (Edit edit : edits) {
            if (edit instanceof Edit.Put put) draft(drafts, put.collection()).put(put.key(), put.row());
            else if (edit instanceof Edit.Reset reset) {
                drafts.put(reset.collection(), new Draft(reset.exists() ? EMPTY : null));
            } else if (edit instanceof Edit.Identity changed) newIdentity = changed;
        }
        for (Map.Entry<String, Draft> draft : drafts.entrySet()) {
            Rows rows = draft.getValue().rows();
            all = rows == null ? Tree.remove(all, draft.getKey()) : Tree.put(all, draft.getKey(), rows);
        }
        return new Copy(newIdentity, newRevision, all);
    }

    private Draft draft(Map<String, Draft> drafts, String collection) {
        return drafts.computeIfAbsent(collection, name -> new Draft(Tree.get(collections, name)));
    }

    /**
     * Returns the differences to a later copy, ordered by collection and key.
     *
     * @param isReload if true, a key that was written again with the same text is not a difference. For the keys of
     *     a trial, it never is.
     */
    List<Change> changesTo(Copy later, boolean isReload) {
        List<Change> changes = new ArrayList<>();
        Tree.compare(collections, later.collections, (collection, before, after) ->
            Tree.compare(before == null ? null : before.tree, after == null ? null : after.tree, (key, old, now) -> {
                String text = now == null ? null : now.text;
                String previousText = old == null ? null : old.text;
                boolean comparesText = isReload || trial.covers(collection, key) || later.trial.covers(collection, key);
                if (comparesText && Objects.equals(text, previousText)) return;
                changes.add(new Change(collection, key, text, previousText));
            }));
        return changes;
    }

    /** Returns the edits that turn this copy into a later one. */
    List<Edit> editsTo(Copy later) {
        List<Edit> edits = new ArrayList<>();
        if (later.identity != null && !later.identity.equals(identity)) edits.add(later.identity);
        Tree.compare(collections, later.collections, (collection, before, after) -> {
            if (before == null || after == null) edits.add(new Edit.Reset(collection, after != null));
            if (after == null) return;
            Tree.compare(before == null ? null : before.tree, after.tree,
                (key, old, now) -> edits.add(new Edit.Put(collection, key, now)));
        });
        return edits;
    }
}
