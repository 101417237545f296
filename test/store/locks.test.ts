import './only-store.ts'
import '../locks/locks.test.ts'
import '../locks/anomalies.test.ts'
