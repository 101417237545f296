import './only-store.ts'
import '../queue/queue.test.ts'
