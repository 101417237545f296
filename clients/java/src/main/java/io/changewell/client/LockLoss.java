package io.changewell.client;

import io.changewell.client.LockQueue.Place;
import java.util.List;
import java.util.Map;

/**
 * Finds out why a holder has lost its lock. The messages are those of the Node.js client.
 *
 * @param queue has the name of the tenant, not its id
 */
record LockLoss(LockQueue queue, Lease lease, Place own) {
    /** Describes how a change has ended the lock. Returns null if the change does not end it. */
    String by(Map<String, Object> change) {
        String approval = change.get("approver") instanceof String approver
            ? " (proposal " + change.get("proposal") + ", approved by " + approver + ")" : "";
        String end = change.get("author") instanceof String author ? " by " + author + approval + "." : ".";
        Object type = change.get("type");
        if ("tenant-delete".equals(type)) return tenant() + " was deleted" + end;
        if ("collection-delete".equals(type)) return collection() + " was deleted" + end;
        if ("tenant-rename".equals(type) && !queue.tenant().equals(change.get("tenant"))) {
            return tenant() + " was renamed to " + change.get("tenant") + end;
        }
        if (!own.key().equals(change.get("key"))) return null;
        if ("put".equals(type)) return "The key " + own.key() + " was overwritten" + end;
        if (change.get("lease") == null) return "The key " + own.key() + " was deleted" + end;
        boolean hasExpired = Boolean.TRUE.equals(change.get("expired"));
        return "The lease " + lease.id() + (hasExpired ? " has expired." : " was revoked" + end);
    }

    /** Asks a node why the key is not in its place. Throws if another attempt can succeed. */
    String find(Node node) throws InterruptedException {
        Lease.State state = null;
        try {
            state = lease.read(node);
            if (state.hasKey() && !queue.tenant().equals(state.tenant())) {
                return tenant() + " was renamed" + (state.tenant() == null ? "." : " to " + state.tenant() + ".");
            }
        } catch (ChangewellException error) {
            if (error.isTemporary()) throw error;
        }
        try {
            return inHistory(node);
        } catch (ChangewellException error) {
            return switch (error.code()) {
                case "REVISION_LOST" -> "The cluster was restored to a state without the key " + own.key() + ".";
                case "COLLECTION_NOT_FOUND" -> collection() + " was deleted.";
                // A lease that has ended cannot show where its key was.
                case "TENANT_NOT_FOUND" -> tenant() + (state == null ? " was deleted or renamed." : " was deleted.");
                default -> throw error;
            };
        }
    }

    String unknown() {
        return "The key " + own.key() + " is gone, and the server has not reported why.";
    }

    private String inHistory(Node node) throws InterruptedException {
        Http http = queue.client().http;
        for (long since = own.revision();;) {
            Map<String, Object> page = Json.readObject(http.text(node, http.request(node, queue.feedPath(own, since))));
            for (Object each : (List<?>) page.get("changes")) {
                Map<String, Object> change = Json.members(each);
                // The feed of a name starts with the tenant or collection that has the name today.
                Object type = change.get("type");
                if ("tenant-create".equals(type)) return tenant() + " was replaced by a new one.";
                if ("collection-create".equals(type)) return collection() + " was deleted and created again.";
                String loss = by(change);
                if (loss != null) return loss;
            }
            if (Boolean.TRUE.equals(page.get("atEnd"))) return unknown();
            since = (Long) page.get("lastRevision");
        }
    }

    private String tenant() {
        return "The tenant " + queue.tenant();
    }

    private String collection() {
        return "The collection " + queue.collection();
    }
}
