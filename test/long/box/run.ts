/** `npm run long -- box`: a restaurant works through an outage of its uplink. Needs root. */
import { runInNamespaces } from '../networks/namespaces.ts'

runInNamespaces(new URL('story.ts', import.meta.url), [])
