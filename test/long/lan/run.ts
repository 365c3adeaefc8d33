/**
 * `npm run long -- lan [story]`: follows the guide "At the edge" on a LAN of network
 * namespaces, which no multicast leaves. Needs root.
 */
import { runInNamespaces } from '../networks/namespaces.ts'

const words = process.argv.slice(2).filter(word => !word.startsWith('--'))
runInNamespaces(new URL('stories.ts', import.meta.url), words)
