/**
 * The allowed imports (arrows) between layers, stated independently of the linter's configuration.
 */
import { posix } from 'node:path'
import ts from 'typescript'
import { readText } from '../setup/project.ts'

const everyLayer = [
  'core',
  'protocol',
  'ports',
  'support',
  'store',
  'adapters',
  'simulation',
  'conformance',
  'platforms',
  'bindings',
  'entry',
  'cli'
] as const
type Layer = (typeof everyLayer)[number]

/** What each layer may import, itself included. */
const arrows: Readonly<Record<Layer, readonly Layer[]>> = {
  core: ['core'],
  protocol: ['core', 'protocol'],
  ports: ['core', 'ports'],
  support: ['core', 'support'],
  store: ['core', 'protocol', 'ports', 'support', 'store'],
  adapters: ['core', 'ports', 'adapters'],
  simulation: ['core', 'protocol', 'ports', 'support', 'store', 'simulation'],
  conformance: ['core', 'ports', 'conformance'],
  platforms: [
    'core',
    'protocol',
    'ports',
    'support',
    'store',
    'adapters',
    'simulation',
    'platforms'
  ],
  bindings: ['core', 'support', 'bindings'],
  entry: everyLayer.filter(layer => layer !== 'cli'),
  cli: ['core', 'entry', 'cli']
}

/**
 * The folders of a layer: each may import itself and those before it. The top-level files combine
 * them, and no folder imports those.
 */
const folderOrder: Readonly<Partial<Record<Layer, readonly string[]>>> = {
  protocol: [
    'wire',
    'machine',
    'membership',
    'access',
    'partition',
    'serverless',
    'replica',
    'handoff',
    'requests',
    'feed',
    'presence',
    'absence',
    'anti-entropy',
    'inspection',
    'roles'
  ],
  store: [
    'runtime',
    'api',
    'input',
    'invite',
    'disk',
    'access',
    'engine',
    'cluster',
    'local',
    // The merge needs no peer, and the outbox rebases with it.
    'collections/data-types',
    'outbox',
    'feed',
    'requests',
    'watch',
    'device',
    'service',
    'mirror',
    'collections',
    'operations',
    'stream',
    'tabs'
  ],
  cli: [
    'terminal',
    'outcome',
    'invocation',
    'report',
    'access',
    'requests',
    'model',
    'entries',
    'app-backup',
    'stream',
    'undo',
    'transfer',
    'start',
    'seeds',
    'create',
    'demo',
    'console',
    'commands'
  ]
}

/** Packages a layer may import; a layer that is not named may import any. */
const packages: Readonly<Partial<Record<Layer, RegExp>>> = {
  core: /^@noble\/hashes(\/|$)/,
  protocol: /^$/,
  ports: /^$/,
  support: /^$/,
  conformance: /^$/,
  simulation: /^$/
}

/** Files and folders of other layers that a layer may import besides. */
const namedImports: Readonly<Partial<Record<Layer, readonly string[]>>> = {
  // Bindings use a peer only by its public calls. `unexportedNames` checks those of the store.
  bindings: [
    // Files are flushed as a peer's folder is.
    'adapters/filesystem/make-folder.ts',
    // In a browser, files use locks and IndexedDB as a peer does.
    'dynamo/ports/origin.ts',
    'adapters/system/web-origin.ts',
    'adapters/indexeddb/connection.ts',
    'adapters/indexeddb/requests.ts',
    'store/api/',
    'store/peer/operations/readable-values.ts',
    // A model's check is the one binding that the engine calls.
    'app/runtime/write-check.ts',
    'store/peer/collections/write-effect.ts',
    'store/peer/collections/json-codec.ts',
    'store/crdt/data-types.ts',
    'store/crdt/rebase.ts'
  ],
  // The command line prints the public types, operates a peer of its own process, and works on
  // folders and backups without a peer.
  cli: [
    'store/api/',
    'store/peer/operations/',
    'store/support/escape.ts',
    'store/support/prometheus-text.ts',
    'store/support/text.ts',
    'store/sync/device/backup-format.ts',
    'store/sync/device/backup-reader.ts',
    'store/engine/input/secret.ts',
    'store/engine/input/secret-warning.ts',
    'store/engine/invite/invite.ts',
    'adapters/filesystem/disk-space.ts',
    'adapters/filesystem/filesystem-error.ts',
    'adapters/filesystem/make-folder.ts',
    'platforms/secret.ts',
    'platforms/nodejs/',
    // It edits entries with gets and puts of bytes, and reads teams and files out of backups.
    'app/runtime/json-faults.ts',
    'store/support/key-input.ts',
    'app/keys/rights-keys.ts',
    'store/support/same-data.ts',
    'store/support/user-name.ts',
    'app/keys/history-names.ts',
    'store/extension/write-author.ts',
    'store/peer/collections/formats.ts',
    'store/peer/collections/json-codec.ts',
    'store/crdt/actors.ts',
    'store/crdt/data-types.ts',
    'store/crdt/dot-store.ts',
    'app/server/backup/health.ts',
    'app/server/backup/options.ts',
    'app/files/reference.ts',
    'app/jobs/hooked.ts',
    'app/validation/enforce.ts',
    'app/server/files-bucket.ts',
    'app/quota/stored.ts',
    'app/model/ids.ts',
    'app/model/rules.ts',
    'app/members/stored.ts',
    'app/members/erasure-orders.ts',
    'integrations/yjs/editions.ts',
    // It finds and imports accounts by the code that the app uses for them.
    'store/support/surroundings.ts',
    'integrations/better-auth/schema.ts',
    'integrations/better-auth/store.ts',
    'integrations/better-auth/tables.ts',
    'app/agree/paxos.ts',
    // An export writes CSV as an app's download does.
    'app/csv/'
  ]
}

/** What the page may import besides its own files. */
const pagePackages = /^(dynamesh(\/(core|inspect|simulation))?|preact(\/.*)?|uqr)$/
const examplePackages =
  /^(dynamesh(\/.*)?|react|react-dom\/client|yjs|y-codemirror\.next|@codemirror\/.*|@tanstack\/.*|node:.*|vite|express|zod(\/mini)?)$/

const isLayer = (name: string): name is Layer => everyLayer.some(layer => layer === name)

/** Every module that `text` names: static, dynamic, type-only and re-exported alike. */
function importsOf(text: string): readonly string[] {
  return ts.preProcessFile(text, true, true).importedFiles.map(file => file.fileName)
}

/**
 * A sentence for each import of `file` (path from the project's folder) that goes against an arrow.
 */
export function againstArrows(file: string, text: string): readonly string[] {
  const [top = '', layer = ''] = file.split('/')
  return importsOf(text)
    .filter(
      specifier => !(top === 'web' ? pageMay(file, specifier) : layerMay(layer, file, specifier))
    )
    .map(specifier => `${file} imports ${specifier}`)
}

/** The starter is copied to users, so it has only its own files and the packages that it names. */
function starterMay(file: string, specifier: string): boolean {
  if (specifier.startsWith('.'))
    return posix.join(posix.dirname(file), specifier).startsWith('web/starter/')
  const [name = ''] = /^(@[^/]+\/)?[^/]+/.exec(specifier) ?? []
  return (
    name.startsWith('node:') || readText('web/starter/package.json.template').includes(`"${name}":`)
  )
}

function pageMay(file: string, specifier: string): boolean {
  if (file.startsWith('web/starter/')) return starterMay(file, specifier)
  // The site is built by Node.js, and is no page.
  if (file.startsWith('web/site/') && specifier.startsWith('node:')) return true
  if (!specifier.startsWith('.'))
    return (file.startsWith('web/examples/') ? examplePackages : pagePackages).test(specifier)
  const path = posix.join(posix.dirname(file), specifier)
  // The console is the page of a command, and shares the types of its questions with that command.
  if (file === 'web/console/command.ts' && path === 'src/cli/console/questions.ts') return true
  return path.startsWith('web/')
}

function layerMay(layer: string, file: string, specifier: string): boolean {
  if (!isLayer(layer)) return false
  if (!specifier.startsWith('.')) return packages[layer]?.test(specifier) ?? true
  const path = posix.join(posix.dirname(file), specifier)
  const [top, target = ''] = path.split('/')
  if (top !== 'src' || !isLayer(target)) return false
  if (target === layer) return keepsOrder(folderOrder[layer], file, path)
  return (
    arrows[layer].includes(target) ||
    (namedImports[layer] ?? []).some(named => path.startsWith(`src/${named}`))
  )
}

function keepsOrder(folders: readonly string[] | undefined, file: string, target: string): boolean {
  if (folders === undefined) return true
  // A top-level file comes after all folders. A folder that the order does not know has no rank, so
  // it can import nothing.
  const rank = (path: string): number => {
    const [, , folder = '', below] = path.split('/')
    const nested = folders.indexOf(`${folder}/${below}`)
    if (nested !== -1) return nested
    return below === undefined ? folders.length : folders.indexOf(folder)
  }
  return rank(target) !== -1 && rank(target) <= rank(file)
}

/**
 * The names that a binding imports from the store, outside `store/api/`, and that `dynamesh` does
 * not export. `exported` is the text of `entry/public.ts`.
 */
export function unexportedNames(text: string, exported: string): readonly string[] {
  const namesIn = (source: string, statement: RegExp): readonly string[] =>
    [...source.matchAll(statement)].flatMap(([, names = '']) => names.match(/\w+/g) ?? [])
  const known = namesIn(exported, /export (?:type )?\{([^}]*)\}/g)
  return namesIn(text, /\{([^{}]*)\} from '[./]*store\/(?!api\/)/g).filter(
    name => !known.includes(name)
  )
}

/** The parts of the store that may read the fields of a `RingPeer`. */
const protocolReaders =
  /^src\/store\/(engine\/|cluster\/|operations\/|local\/unsent\.ts$|disk\/earlier-releases\/client-hints\.ts$)/

/**
 * A sentence for each line by which another part of the store reaches into the protocol, past
 * `store/engine/driver/protocol.ts`.
 */
export function reachesIntoProtocol(file: string, text: string): readonly string[] {
  if (!file.startsWith('src/store/') || protocolReaders.test(file)) return []
  const reaches = /\bringPeer\??[.[]|\.ringPeer\b|= ringPeer\b|\bringPeer: \{/
  return text.split('\n').flatMap(line => (reaches.test(line) ? [`${file}: ${line.trim()}`] : []))
}

/** One sentence for each file that closes an import cycle. */
export function circles(texts: ReadonlyMap<string, string>): readonly string[] {
  const found: string[] = []
  const left = new Set<string>()
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) found.push([...path.slice(path.indexOf(file)), file].join(' -> '))
    if (left.has(file) || path.includes(file)) return
    for (const specifier of importsOf(texts.get(file) ?? '')) {
      const target = posix.join(posix.dirname(file), specifier)
      if (specifier.startsWith('.') && texts.has(target)) visit(target, [...path, file])
    }
    left.add(file)
  }
  for (const file of texts.keys()) visit(file, [])
  return found
}
