package io.changewell.client;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The rings of a tenant, and the choice of one host. */
final class RingChoice {
    /** Sends {@code GET /tenants/{name}}. */
    interface Tenants {
        Map<String, Object> get(String name) throws InterruptedException;
    }

    private static final String NOT_FOUND = "RING_NOT_FOUND";

    /** The full name of the ring, or null if the host reads the parent. */
    final String own;
    private final String parent;
    /** The full names of the rings that no node has been asked about. */
    private List<String> unchecked;

    /** Logs the choice. */
    RingChoice(String parent, RingList list, String host) {
        if (parent.matches("\\d+")) {
            throw new IllegalStateException("Rings need the name of their parent tenant, not its id.");
        }
        String picked = list.pick(host);
        this.parent = parent;
        own = picked == null ? null : parent + "/" + picked;
        unchecked = list.names().stream().map(name -> parent + "/" + name).toList();
        log(Level.INFO, host + (own == null ? " is in no ring, and reads " + parent : " is in the ring " + own));
    }

    /**
     * Returns the id of the own ring, or null if there is none. The first call warns of each ring that is missing: a
     * mistake in the list must show on all hosts, but it must not stop those that do not need the ring.
     *
     * @param isRequired if true, a missing own ring is an error
     */
    String find(Tenants tenants, boolean isRequired) throws InterruptedException {
        List<String> faults = new ArrayList<>();
        String id = null;
        try {
            if (own != null) id = lookUp(tenants, own);
        } catch (ChangewellException error) {
            if (isRequired || !error.code().equals(NOT_FOUND)) throw error;
            if (!unchecked.isEmpty()) faults.add(error.getMessage());
        }
        for (String name : unchecked) {
            try {
                if (!name.equals(own)) lookUp(tenants, name);
            } catch (ChangewellException error) {
                // The caller may have no permission for the other rings.
                if (!error.isRejection()) throw error;
                if (error.code().equals(NOT_FOUND)) faults.add(error.getMessage());
            }
        }
        unchecked = List.of();
        for (String fault : faults) log(Level.WARNING, fault);
        return id;
    }

    void warnOfFallback() {
        if (own != null) log(Level.WARNING, "The ring " + own + " is gone, so this host reads " + parent + ".");
    }

    private static String lookUp(Tenants tenants, String name) throws InterruptedException {
        String message;
        try {
            Map<String, Object> tenant = tenants.get(name);
            if (Boolean.TRUE.equals(tenant.get("ring"))) return tenant.get("id").toString();
            message = "The tenant " + name + " is not a ring. Correct the list of rings, or delete the tenant and "
                + "create it with --ring.";
        } catch (ChangewellException error) {
            if (!error.code().equals("TENANT_NOT_FOUND")) throw error;
            message = "The ring " + name + " does not exist. Correct the list of rings, or run: "
                + "changewell tenants create " + name + " --ring";
        }
        throw new ChangewellException(NOT_FOUND, 404, message, Map.of(), 0, null);
    }

    private static void log(Level level, String message) {
        System.getLogger("io.changewell.client").log(level, message);
    }
}
