/**
 * `npm run long -- networks [word]`: two browsers and two edge peers in difficult networks, or in
 * those whose name has the word. Needs root.
 *
 * All of it runs in namespaces of its own. The machine's network is not touched, and no process
 * outlives the run.
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ensureBrowser } from '../../setup/browser.ts'
import { ensurePrograms } from '../../setup/debian.ts'

if (process.platform !== 'linux' || process.getuid?.() !== 0)
  throw new Error('Network namespaces need Linux and root.')
ensurePrograms({
  ip: 'iproute2',
  nft: 'nftables',
  turnserver: 'coturn',
  haproxy: 'haproxy',
  openssl: 'openssl'
})
ensureBrowser()
const script = fileURLToPath(new URL('scenarios.ts', import.meta.url))
const words = process.argv.slice(2).filter(word => !word.startsWith('--'))
const { status } = spawnSync(
  'unshare',
  ['--net', '--pid', '--mount-proc', '--kill-child', process.execPath, script, ...words],
  {
    stdio: 'inherit'
  }
)
process.exitCode = status ?? 1
