import './only-store.ts'
import '../discovery/address-list.test.ts'
import '../discovery/settings.test.ts'
import '../discovery/broken-provider.test.ts'
