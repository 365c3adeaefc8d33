/** `npm run long -- box`: a restaurant works through an outage of its uplink. Needs root. */
import { ensurePrograms } from '../../setup/debian.ts'
import { runInNamespaces } from '../networks/namespaces.ts'

ensurePrograms({ openssl: 'openssl' })
runInNamespaces(new URL('story.ts', import.meta.url), [])
