package io.changewell.client;

/**
 * The requests that a program has served since its start, without probes and scrapes. The counters only rise.
 *
 * @param total all requests
 * @param failed those with a status from 500
 * @param refused those with a status from 400 to 499
 * @param slow those that took over a second
 */
public record RequestCounts(long total, long failed, long refused, long slow) {}
