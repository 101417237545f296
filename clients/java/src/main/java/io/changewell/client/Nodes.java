package io.changewell.client;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ThreadLocalRandom;

/**
 * The nodes of the cluster. All requests use the same node until it fails. Clients start with a random node, so that
 * they spread over the cluster.
 */
final class Nodes {
    private static final int LEARNT_MAX = 32;

    /** Has an element after a request of the application has succeeded. The replica then tries to connect again. */
    final BlockingQueue<Node> successes = new ArrayBlockingQueue<>(1);
    /** The configured URLs in random order, followed by the addresses that the cluster has reported. */
    private List<Node> all;
    final int configured;
    private int position;
    /** The cluster of the copy, or null. */
    private String clusterId;

    /** Throws IllegalArgumentException if there is no URL, or if a URL is invalid. */
    Nodes(List<String> urls) {
        this(urls, null);
    }

    /** @param authorization replaces the credentials in the URLs, unless it is null */
    Nodes(List<String> urls, String authorization) {
        if (urls.isEmpty()) throw new IllegalArgumentException("Pass the URL of at least one node.");
        all = new ArrayList<>();
        for (String url : urls) all.add(authorization == null ? parse(url) : parse(url).with(authorization));
        Collections.shuffle(all);
        configured = all.size();
    }

    private static Node parse(String url) {
        Node node = Node.parse(url);
        if (node != null) return node;
        // An error must not contain the password.
        String shown = url.replaceAll("(?s).*@", "");
        throw new IllegalArgumentException("Invalid URL: " + shown + ". Example: https://cw-1.example:9000");
    }

    synchronized Node current() {
        return all.get(position);
    }

    /** Continues with the next node, unless another request has already done so. */
    synchronized void skip(Node failed) {
        if (failed.equals(current())) position = (position + 1) % all.size();
    }

    /** Returns another configured node at random, or the only one. */
    synchronized Node otherThan(Node node) {
        List<Node> others = all.subList(0, configured).stream().filter(each -> !each.equals(node)).toList();
        return others.isEmpty() ? node : others.get(ThreadLocalRandom.current().nextInt(others.size()));
    }

    /** Continues with a configured node. */
    synchronized void use(Node node) {
        position = all.indexOf(node);
    }

    /** Sets the cluster of the copy, and forgets the addresses that another cluster has reported. */
    synchronized void setCluster(String id) {
        if (id.equals(clusterId)) return;
        clusterId = id;
        learn(current(), id, List.of());
    }

    /**
     * Replaces the nodes that the cluster has reported, for the case that no configured node responds.
     *
     * @param member the other members have the same scheme and credentials
     * @param id the cluster id in the same response
     * @param addresses {@code host:port} of each member
     */
    synchronized void learn(Node member, String id, List<String> addresses) {
        if (id == null || !id.equals(clusterId)) return;
        Node current = current();
        List<Node> own = all.subList(0, configured);
        List<Node> next = new ArrayList<>(own);
        List<String> shuffled = new ArrayList<>(addresses);
        Collections.shuffle(shuffled);
        for (String address : shuffled.subList(0, Math.min(LEARNT_MAX, shuffled.size()))) {
            Node node = member.member(address, id);
            if (node == null || own.stream().anyMatch(each -> each.toString().equals(node.toString()))) continue;
            // The loopback address of a remote node would lead to another program on this host.
            if (node.isOwnHost() && !member.isOwnHost()) continue;
            // A client outside of a private network cannot reach this address, and an attempt takes seconds. It
            // therefore tries the configured URLs again first.
            next.addAll(own);
            next.add(node);
        }
        all = next;
        position = Math.max(0, next.indexOf(current));
    }
}
