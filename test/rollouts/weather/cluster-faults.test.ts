/* Rolls out a good change to services of each size while their cluster has a fault. */
import t from 'tap'
import { clusterFaults } from './cluster-faults.ts'
import { defineTests } from './define-tests.ts'

await defineTests(t, { good: Object.values(clusterFaults), bad: [], sizes: [1, 2, 3, 40] })
