import './only-store.ts'
import '../cluster/membership.test.ts'
