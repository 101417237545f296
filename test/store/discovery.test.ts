import './only-store.ts'
import '../discovery/joining.test.ts'
import '../discovery/settings.test.ts'
import '../discovery/broken-provider.test.ts'
