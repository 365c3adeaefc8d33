/**
 * `npm run long -- homes [--minutes 1] [--only udp|no-udp|mixed] [--kbits 256] [--round-trip-ms 0]`:
 * the page of the guide "Browsers alone" and `dynamesh start`, each behind a NAT of its own. The
 * last two flags shape Ben's line. Needs root.
 */
import { ensurePrograms } from '../../setup/debian.ts'
import { runInNamespaces } from './namespaces.ts'

ensurePrograms({ socat: 'socat', 'firefox-esr': 'firefox-esr' })
runInNamespaces(new URL('homes.ts', import.meta.url), process.argv.slice(2), 'caddy')
