/**
 * `npm run long -- NAME [options]`: one of the checks that take minutes, or need root. Without a
 * name it lists them.
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { projectFolder } from '../setup/project.ts'

interface LongRun {
  /** The path from this folder. */
  readonly script: string
  readonly shows: string
  /** True if it starts the program in `dist/`. */
  readonly needsBuild?: true
}

const runs: Readonly<Record<string, LongRun>> = {
  'planted-bugs': {
    script: '../simulated/planted-bugs/run.ts',
    shows: 'the simulator finds each bug that is planted in a copy of the sources'
  },
  stories: {
    script: 'stories/run.ts',
    shows: 'long outages during ring changes lose no acknowledged write'
  },
  family: {
    script: 'family/run.ts',
    shows: 'a family in Chromium keeps its entries and photos through removals and changes of relay'
  },
  friends: {
    script: '../simulated/dynamo/friends/run.ts',
    shows: 'browsers alone keep a list, however their users come and go'
  },
  edits: {
    script: 'edits/run.ts',
    shows: 'no concurrent edit of a field disappears, also beside pages of 0.10.0'
  },
  rules: {
    script: '../simulated/app/rules/run.ts',
    shows: 'actions, agree and derived lists keep their promises under faults'
  },
  'accounts-under-faults': {
    script: '../simulated/integrations/better-auth/run.ts',
    shows: 'an address is taken once, a token is used once, and an ended login stays ended'
  },
  accounts: {
    script: 'accounts/run.ts',
    shows: 'two sign-ups with one address on two machines make one user, also with a kill -9'
  },
  day: {
    script: '../simulated/app/day/run.ts',
    shows: 'writes, text, actions and files of one device have one order, state and sign-out'
  },
  hooks: {
    script: 'hooks/run.ts',
    shows: 'a webhook that was down gets each change, across a kill -9; and what an import costs'
  },
  'full-disk': {
    script: 'full-disk/run.ts',
    shows: 'users log in, read and delete on a disk without a free byte; needs root'
  },
  image: {
    script: 'image/run.ts',
    shows: "buildah builds the starter's Dockerfile, and the image runs; needs root",
    needsBuild: true
  },
  workerd: {
    script: 'installing/workerd.ts',
    shows: "a client works inside Cloudflare's workerd"
  },
  sveltekit: {
    script: 'sveltekit/run.ts',
    shows: 'SvelteKit renders rows on its server, and the page goes on from them',
    needsBuild: true
  },
  'next-js': {
    script: 'next-js/run.ts',
    shows: 'the guide to Next.js works as printed, under next dev and next start',
    needsBuild: true
  },
  fuzz: { script: 'fuzz/run.ts', shows: 'decoders refuse damaged input with a typed error' },
  crash: {
    script: 'crash/run.ts',
    shows: 'a crash at any disk operation loses no acknowledged write'
  },
  chaos: {
    script: 'chaos/run.ts',
    shows: 'real processes and tabs lose nothing while they are killed and cut off',
    needsBuild: true
  },
  scale: {
    script: 'scale/run.ts',
    shows: 'a ring of real processes grows and shrinks under load',
    needsBuild: true
  },
  strangers: {
    script: 'strangers/run.ts',
    shows: 'a peer keeps serving its members while strangers press in',
    needsBuild: true
  },
  tabs: { script: 'tabs/run.ts', shows: 'ten tabs share one peer while their leader dies' },
  networks: {
    script: 'networks/run.ts',
    shows: 'peers meet through NAT and firewalls; needs root'
  },
  homes: {
    script: 'networks/homes-run.ts',
    shows: 'browsers behind NATs keep a list with only a relay; needs root',
    needsBuild: true
  },
  box: {
    script: 'box/run.ts',
    shows: 'a restaurant works on its box while the uplink is cut; needs root'
  },
  lan: {
    script: 'lan/run.ts',
    shows: 'peers find each other on a LAN, and pages reach a box without its uplink; needs root',
    needsBuild: true
  },
  phone: {
    script: 'networks/phone-run.ts',
    shows: 'a phone joins the demo by its QR code, and a neighbour does not; needs root',
    needsBuild: true
  },
  'never-together': {
    script: 'relay/never-together.ts',
    shows: 'browsers that are never open at once share a list, behind proxies and at 64 kbit/s',
    needsBuild: true
  },
  'created-app': {
    script: 'relay/created-app.ts',
    shows: 'the app of create --p2p, installed from the tarball, serves friends who never meet',
    needsBuild: true
  },
  proxies: {
    script: 'proxies/run.ts',
    shows: 'pages use three edge peers through one address of nginx and of Caddy',
    needsBuild: true
  },
  relay: {
    script: 'relay/run.ts',
    shows: 'one relay serves 1,000 peers, a class of 36, and pages behind nginx and Caddy',
    needsBuild: true
  },
  'worker-relay': {
    script: 'worker-relay/run.ts',
    shows: 'the relay in workerd outlasts kills and serves 1,000 groups, and what it would cost',
    needsBuild: true
  },
  albums: {
    script: '../simulated/groups/files/run.ts',
    shows: "a group's files outlast undos, removals and a relay's faults, and their space is freed"
  },
  'relay-files': {
    script: 'relay-files/run.ts',
    shows: 'a relay that is killed during uploads loses no file: a folder, workerd and MinIO',
    needsBuild: true
  },
  'mailbox-relay': {
    script: 'mailbox-relay/run.ts',
    shows: 'a relay that is killed during appends loses none, on a folder and on MinIO',
    needsBuild: true
  },
  everywhere: {
    script: 'everywhere/run.ts',
    shows: 'the package works with the usual bundlers and browsers'
  },
  'starter-browsers': {
    script: 'starter-browsers/run.ts',
    shows: 'the starter for browsers alone shares items and photos with Firefox and WebKitGTK',
    needsBuild: true
  },
  editors: {
    script: 'editors/run.ts',
    shows: "real editors keep another user's cursor as data, and the recipe for Tiptap works"
  },
  'wire-versions': {
    script: 'operating/wire-versions.ts',
    shows: 'servers go to a next wire version and back under load'
  },
  'json-lines': {
    script: 'operating/json-lines.ts',
    shows: 'an import that is killed doubles nothing, and a large one takes little memory',
    needsBuild: true
  },
  week: {
    script: 'week/run.ts',
    shows:
      'an operator corrects, undoes, imports and erases on the starter, while devices are offline',
    needsBuild: true
  },
  'lost-machine': {
    script: 'lost-machine/run.ts',
    shows: 'the starter loses its machine 30 times under work, and restores itself from S3',
    needsBuild: true
  },
  feed: {
    script: 'feed/run.ts',
    shows: 'a back end that is killed, and loses an owner, ends with a true copy of a list'
  },
  files: {
    script: 'files/run.ts',
    shows: 'photos that are taken offline arrive in a folder or in S3'
  },
  'add-release': {
    script: '../package/releases/add-release.ts',
    shows: 'writes the fixtures that make this commit a release'
  },
  clone: {
    script: 'clone/run.ts',
    shows: 'the commands that open Start, Performance and Contributing work in a fresh clone'
  },
  installing: {
    script: 'installing/run.ts',
    shows: 'npm and pnpm install the package, and it runs under Bun, Deno and jsdom',
    needsBuild: true
  },
  production: {
    script: 'production/run.ts',
    shows: 'the starter goes live, is restored, and grows to three machines; needs root',
    needsBuild: true
  },
  deployment: {
    script: 'operating/deployment.ts',
    shows: 'the alerts, systemd unit and Dockerfiles work with the real tools; needs root'
  }
}

const [name = '', ...options] = process.argv.slice(2)
const chosen = Object.hasOwn(runs, name) ? runs[name] : undefined

if (chosen === undefined) {
  console.error('Usage: npm run long -- NAME [options]\n')
  const width = Math.max(...Object.keys(runs).map(each => each.length))
  for (const [each, { shows }] of Object.entries(runs))
    console.error(`  ${each.padEnd(width)}  ${shows}`)
  process.exit(2)
}
if (chosen.needsBuild) {
  const { status } = spawnSync('npm', ['run', '--silent', 'build'], {
    cwd: projectFolder,
    stdio: 'inherit',
    shell: process.platform === 'win32'
  })
  if (status !== 0) process.exit(status ?? 1)
}
// The script runs in this process, so that it gets the signals itself, and it sees only its own
// options.
const script = new URL(chosen.script, import.meta.url)
process.argv.splice(1, Infinity, fileURLToPath(script), ...options)
await import(script.href)
