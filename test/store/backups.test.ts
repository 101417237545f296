import './only-store.ts'
import '../backup/commands.test.ts'
import '../backup/cluster.test.ts'
