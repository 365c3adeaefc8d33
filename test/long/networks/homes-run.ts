/**
 * `npm run long -- homes [--minutes 1] [--only udp|no-udp|mixed]`: the page of the guide "Browsers
 * alone" and `dynamesh start`, each behind a NAT of its own. Needs root.
 */
import { runInNamespaces } from './namespaces.ts'

runInNamespaces(new URL('homes.ts', import.meta.url), process.argv.slice(2), 'caddy')
