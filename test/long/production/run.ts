/**
 * `npm run long -- production [caddy | nginx]`: follows the pages on production with their
 * own commands and files, a real proxy with TLS, MinIO and Chromium. For Linux, as root.
 * `growth-caddy` leaves out the faults of the single machine, and `servers-caddy` adds servers of
 * `dynamesh start` in place of equal machines. Both are there for nginx too.
 *
 * The apps are installed here, because that needs the registry. All else runs in namespaces of its
 * own: the machine's network and users are not touched, and no process outlives the run.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ensureBrowser } from '../../setup/browser.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell } from '../../setup/followed-page.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { projectFolder } from '../../setup/project.ts'

const create = `node ${projectFolder}/dist/cli/main.js create my-app; cd my-app`
/** For the operator, for the app's machine, and for a server. */
const install = `npm install
mkdir ../ci; cp -r package.json package-lock.json vendor ../ci; npm ci --prefix ../ci --omit=dev
npm install --prefix ../install ./vendor/dynamesh.tgz`
const stories = ['caddy', 'nginx'].flatMap(proxy => [proxy, `growth-${proxy}`, `servers-${proxy}`])

if (process.platform !== 'linux' || process.getuid?.() !== 0)
  throw new Error('Network namespaces need Linux and root.')
ensurePrograms({ caddy: 'caddy', nginx: 'nginx', openssl: 'openssl', ip: 'iproute2', curl: 'curl' })
assert.ok(installed('minio'), 'Put minio on the PATH. conda-forge has it as minio-server.')
ensureBrowser()
const word = process.argv.slice(2).find(each => !each.startsWith('--'))
const chosen = stories.filter(name =>
  word === undefined ? !name.startsWith('growth') : name === word
)
assert.notEqual(chosen.length, 0, `the words are ${stories.join(', ')}`)

let failed = 0
for (const name of chosen) {
  console.log(`\n${name}`)
  const folder = newFolder('production')
  try {
    chmodSync(folder, 0o755)
    await new Shell(folder, `${create}\n${install}`).succeeds()
    const env = {
      ...process.env,
      NODE_EXTRA_CA_CERTS: makeCertificate(join(folder, 'tls'))
    }
    // The shell is the first process, which has to collect the units that have ended.
    const story = [process.execPath, join(import.meta.dirname, 'story.ts'), folder, name]
    const namespaces = ['--net', '--pid', '--mount-proc', '--kill-child']
    const words = [...namespaces, 'sh', '-c', '"$@"; exit $?', 'sh', ...story]
    if (spawnSync('unshare', words, { stdio: 'inherit', env }).status !== 0) failed++
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
console.log(`\n${chosen.length - failed} passed, ${failed} failed`)
process.exitCode = Math.sign(failed)

/** nginx and the bucket show it, and Caddy signs its own with it. Returns its file. */
function makeCertificate(folder: string): string {
  mkdirSync(folder)
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example
    -addext subjectAltName=DNS:tasks.example,DNS:s3.example -keyout privkey.pem -out fullchain.pem`
  execFileSync('openssl', request.split(/\s+/), { cwd: folder, stdio: 'pipe' })
  return join(folder, 'fullchain.pem')
}
