/** The allowed imports (arrows) between layers. `layers.test.ts` holds the source to them. */
import { posix } from 'node:path'
import ts from 'typescript'
import { readText } from '../setup/project.ts'

/** What the layers above the store may know of it. */
const openStore = ['store/api', 'store/support', 'store/extension']

/** What each layer may import besides itself. Paths are below `src/`. */
const arrows: Readonly<Record<string, readonly string[]>> = {
  'store/support': ['dynamo/core'],
  'dynamo/core': [],
  'dynamo/protocol': ['dynamo/core'],
  'dynamo/ports': ['dynamo/core'],
  'relay-formats': ['dynamo/core', 'dynamo/ports'],
  store: ['dynamo', 'relay-formats'],
  files: ['dynamo/core', ...openStore],
  indexes: ['dynamo/core', ...openStore, 'files'],
  app: ['dynamo/core', ...openStore, 'files'],
  integrations: ['dynamo/core', ...openStore, 'files', 'indexes', 'app', 'groups/api'],
  'adapters/buckets': ['dynamo/core', 'store/support', 'adapters/filesystem'],
  'adapters/net': ['dynamo/core', 'dynamo/ports', 'relay-formats'],
  adapters: ['dynamo/core', 'dynamo/ports', 'relay-formats'],
  relay: [
    'dynamo/core',
    'dynamo/ports',
    'relay-formats',
    'store/support',
    'adapters/net',
    'adapters/buckets',
    'adapters/filesystem/make-folder.ts',
    'adapters/identity',
    'adapters/system/system-clock.ts'
  ],
  conformance: ['dynamo/core', 'dynamo/ports'],
  'groups/api': openStore,
  'groups/notices': ['dynamo/core', 'relay-formats', 'store/mailbox/format'],
  'groups/people': ['dynamo/core', 'dynamo/ports', 'relay-formats', 'store', 'groups/api'],
  'groups/history': ['dynamo/core', 'store', 'groups/api', 'groups/people'],
  'groups/files': ['dynamo/core', 'relay-formats', 'store', 'files', 'adapters/mailbox'],
  groups: ['dynamo', 'relay-formats', 'store', 'files', 'adapters', 'platforms/invite.ts'],
  simulation: ['dynamo', 'store', 'app/policy'],
  platforms: ['dynamo', 'relay-formats', 'store', 'files', 'app/policy', 'app/keys', 'adapters'],
  entry: [
    'dynamo',
    'store',
    'files',
    'indexes',
    'app',
    'groups',
    'relay',
    'integrations',
    'adapters',
    'conformance',
    'simulation',
    'platforms'
  ],
  cli: [
    'dynamo/core',
    ...openStore,
    'app/keys',
    'app/model',
    'app/csv',
    'groups/nodejs',
    'platforms',
    'relay',
    'entry'
  ]
}

/**
 * The folders within a folder: each may import itself and those before it. The files beside them
 * combine them, and no folder imports those.
 */
const folderOrder: Readonly<Record<string, readonly string[]>> = {
  'dynamo/protocol': [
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
  store: ['support', 'extension', 'api', 'crdt', 'engine', 'sync', 'mailbox', 'peer', 'backup'],
  'store/mailbox': ['format', 'member'],
  'store/engine': ['runtime', 'input', 'invite', 'disk', 'access', 'driver', 'cluster'],
  'store/sync': ['local', 'outbox', 'feed', 'requests', 'watch', 'device'],
  'store/peer': ['service', 'mirror', 'collections', 'operations', 'tabs'],
  app: [
    'keys',
    'policy',
    'runtime',
    'csv',
    'order',
    'agree',
    'model',
    'http',
    'rendered',
    'files',
    'actions',
    'session',
    'members',
    'quota',
    'validation',
    'teams',
    'history',
    'derive',
    'jobs',
    'erasure',
    'server',
    'testing'
  ],
  groups: ['api', 'notices', 'people', 'history', 'files', 'browser', 'nodejs'],
  'groups/people': [
    'keys',
    'formats',
    'records',
    'cards',
    'rosters',
    'keyrings',
    'invitations',
    'lockouts',
    'edits',
    'owners'
  ],
  'groups/browser': ['device', 'people', 'history', 'files', 'notifications'],
  relay: [
    'limits',
    'transport',
    'admission',
    'peers',
    'mailboxes',
    'albums',
    'push',
    'routes',
    'nodejs',
    'cloudflare'
  ],
  'relay/cloudflare': ['runtime', 'push', 'mailboxes', 'albums'],
  cli: ['shell', 'access', 'data', 'recovery', 'transfer', 'start', 'dev', 'console', 'commands'],
  'cli/shell': ['terminal', 'outcome', 'invocation', 'report'],
  'cli/data': ['requests', 'model', 'entries'],
  'cli/recovery': ['app-backup', 'stream', 'undo'],
  'cli/dev': ['seeds', 'create', 'demo']
}

/** Packages that a folder may import. A folder that is not named may import any. */
const packages: Readonly<Record<string, RegExp>> = {
  'dynamo/core': /^@noble\/hashes(\/|$)/,
  'dynamo/protocol': /^$/,
  'dynamo/ports': /^$/,
  'store/support': /^$/,
  'adapters/net': /^node:/,
  'relay-formats': /^@noble\//,
  relay: /^(node:|ws$|@block65\/webcrypto-web-push$)/,
  conformance: /^$/,
  simulation: /^$/
}

interface Exception {
  readonly reason: string
  readonly from: readonly string[]
  readonly to: readonly string[]
}

/** Imports that reach past the arrows. Each of them goes down, and none goes up. */
const exceptions: readonly Exception[] = [
  {
    reason:
      "An index needs its peer's clock and own writes, which cost a page's first script nothing.",
    from: ['indexes'],
    to: [
      'store/peer/peer.ts',
      'store/peer/own-writes.ts',
      'store/peer/service/engine-link.ts',
      'store/engine/runtime/stop-reason.ts',
      'store/engine/runtime/time-slice.ts'
    ]
  },
  {
    reason:
      "Files follow the values that their peer writes, which costs a page's first script nothing.",
    from: ['files'],
    to: ['store/peer/own-values.ts']
  },
  {
    reason: 'In a browser, indexes have a database beside that of their peer, which deletes it.',
    from: ['indexes'],
    to: [
      'adapters/indexeddb/existing-database.ts',
      'adapters/indexeddb/index-databases.ts',
      'adapters/indexeddb/requests.ts',
      'adapters/indexeddb/transactions.ts'
    ]
  },
  {
    reason: 'Public functions. An import from the entry would load a whole platform.',
    from: ['app', 'cli'],
    to: [
      'store/peer/collections/json-codec.ts',
      'store/crdt/data-types.ts',
      'store/peer/operations/readable-values.ts'
    ]
  },
  {
    reason: 'Validators and hooks must decode a write exactly as a collection does.',
    from: ['app/model', 'app/validation', 'app/jobs'],
    to: ['store/peer/collections/write-effect.ts']
  },
  {
    reason: 'An HTTP client has no peer, so the handler edits and resolves as a collection does.',
    from: ['app/http'],
    to: ['store/peer/collections/outlined-entry.ts', 'store/peer/collections/resolve.ts']
  },
  {
    reason: 'A lock must recognise an erased entry that a device has moved to another key.',
    from: ['app/erasure'],
    to: ['store/crdt/moved-copies.ts']
  },
  {
    reason: 'A model must judge a value by its schema exactly as a collection does.',
    from: ['app/model'],
    to: ['store/crdt/schema.ts', 'store/crdt/added-issues.ts']
  },
  {
    reason: 'Hooks read and write links with the public functions, whose entry would load a peer.',
    from: ['integrations/react'],
    to: [
      'store/engine/invite/invite.ts',
      'store/engine/invite/link-fields.ts',
      'store/peer/read-only-invite.ts'
    ]
  },
  {
    reason: 'A review calls the public resolveConflicts, whose entry would load a peer.',
    from: ['integrations/react'],
    to: ['store/peer/collections/resolve.ts']
  },
  {
    reason: 'TanStack DB hands over whole rows, which must become edits of a CRDT.',
    from: ['integrations/tanstack'],
    to: ['store/crdt/rebase.ts']
  },
  {
    reason: "Files outside the ring must be as durable as a peer's folder.",
    from: ['files', 'app/files', 'app/server', 'cli'],
    to: [
      'adapters/filesystem/make-folder.ts',
      'adapters/filesystem/atomic-write.ts',
      'adapters/filesystem/atomic-files.ts'
    ]
  },
  {
    reason: 'In a browser, unsent files need the same locks and IndexedDB workarounds as a peer.',
    from: ['files'],
    to: [
      'dynamo/ports/origin.ts',
      'adapters/system/web-origin.ts',
      'adapters/indexeddb/connection.ts',
      'adapters/indexeddb/existing-database.ts',
      'adapters/indexeddb/full-disk.ts',
      'adapters/indexeddb/transactions.ts'
    ]
  },
  {
    reason: "An operator's calls, which are no part of the public Peer.",
    from: ['cli'],
    to: ['store/peer/operations']
  },
  {
    reason: 'Commands check secrets, links, disks and backup files before there is a peer.',
    from: ['cli'],
    to: [
      'store/engine/input/ice-servers.ts',
      'store/engine/input/read-only.ts',
      'store/engine/input/secret.ts',
      'store/engine/invite/invite.ts',
      'store/sync/device/backup-format.ts',
      'store/sync/device/backup-reader.ts',
      'adapters/buckets/volume.ts',
      'adapters/filesystem/disk-space.ts',
      'adapters/filesystem/filesystem-error.ts'
    ]
  },
  {
    reason: 'Commands get bytes from a socket or a backup, and decode them without a collection.',
    from: ['cli/data', 'cli/transfer', 'cli/recovery', 'cli/console', 'cli/commands'],
    to: [
      'store/crdt',
      'store/peer/collections/formats.ts',
      'app/runtime/json-faults.ts',
      'files/reference.ts',
      'app/members/stored.ts',
      'app/members/erasure-orders.ts',
      'app/quota/stored.ts'
    ]
  },
  {
    reason: '`dynamesh start` and `restore` validate, back up and restore as `startServer` does.',
    from: ['cli/start', 'cli/recovery', 'cli/commands'],
    to: [
      'app/server/backup',
      'app/server/files-bucket.ts',
      'app/policy/replica-policy.ts',
      'app/validation/enforce.ts',
      'app/jobs/hooked.ts',
      'app/erasure/entry-locks.ts',
      'app/erasure/file-marks.ts'
    ]
  },
  {
    reason: "An app's files and its backup use the same buckets as a relay's mailboxes.",
    from: ['app/files/server', 'app/server'],
    to: ['adapters/buckets']
  },
  {
    reason: '`dynamesh simulate` runs, sums and shrinks seeds, which programs of users do not.',
    from: ['cli/dev/seeds', 'cli/commands/simulate.ts'],
    to: ['simulation']
  },
  {
    reason: "The demo's relay needs the id of its own group's mailbox.",
    from: ['cli/dev/demo'],
    to: ['store/mailbox/format/keys.ts']
  },
  {
    reason: 'Commands find and import accounts with the code that keeps their indexes right.',
    from: ['cli/access', 'cli/transfer', 'cli/commands'],
    to: ['integrations/better-auth', 'app/agree/paxos.ts']
  }
]

/** What the page may import besides its own files. */
const pagePackages = /^(dynamesh(\/(core|inspect|simulation))?|preact(\/.*)?|uqr)$/
const examplePackages =
  /^(dynamesh(\/.*)?|react|react-dom\/client|yjs|y-codemirror\.next|@codemirror\/.*|@tanstack\/.*|node:.*|vite|express|zod(\/mini)?)$/

/** True if the path is this file or lies in this folder, which is named from `src/`. */
const isIn = (path: string, place: string): boolean => `${path}/`.startsWith(`src/${place}/`)

/** Every module that `text` names: static, dynamic, type-only and re-exported alike. */
function importsOf(text: string): readonly string[] {
  return ts.preProcessFile(text, true, true).importedFiles.map(file => file.fileName)
}

/**
 * A sentence for each import of `file` (path from the project's folder) that goes against an arrow.
 */
export function againstArrows(file: string, text: string): readonly string[] {
  return importsOf(text)
    .filter(
      specifier => !(file.startsWith('web/') ? pageMay(file, specifier) : layerMay(file, specifier))
    )
    .map(specifier => `${file} imports ${specifier}`)
}

/** A starter is copied to users, so it has only its own files and the packages that it names. */
function starterMay(starter: string, file: string, specifier: string): boolean {
  if (specifier.startsWith('.'))
    return posix.join(posix.dirname(file), specifier).startsWith(starter)
  const [name = ''] = /^(@[^/]+\/)?[^/]+/.exec(specifier) ?? []
  return (
    name.startsWith('node:') || readText(`${starter}package.json.template`).includes(`"${name}":`)
  )
}

function pageMay(file: string, specifier: string): boolean {
  const [starter] = /^web\/starter[^/]*\//.exec(file) ?? []
  if (starter !== undefined) return starterMay(starter, file, specifier)
  // The site is built by Node.js, and is no page.
  if (file.startsWith('web/site/') && specifier.startsWith('node:')) return true
  if (!specifier.startsWith('.'))
    return (file.startsWith('web/examples/') ? examplePackages : pagePackages).test(specifier)
  const path = posix.join(posix.dirname(file), specifier)
  // The console is the page of a command, and shares the types of its questions with that command.
  if (file === 'web/console/command.ts' && path === 'src/cli/console/questions.ts') return true
  return path.startsWith('web/')
}

function layerMay(file: string, specifier: string): boolean {
  const layer = Object.keys(arrows).find(each => isIn(file, each))
  if (layer === undefined) return false
  if (!specifier.startsWith('.')) return packages[layer]?.test(specifier) ?? true
  const target = posix.join(posix.dirname(file), specifier)
  if (isIn(target, layer)) return keepsOrder(file, target)
  const excepted = exceptions.filter(({ from }) => from.some(place => isIn(file, place)))
  return [...(arrows[layer] ?? []), ...excepted.flatMap(({ to }) => to)].some(place =>
    isIn(target, place)
  )
}

function keepsOrder(file: string, target: string): boolean {
  return Object.entries(folderOrder).every(([parent, folders]) => {
    if (!isIn(file, parent) || !isIn(target, parent)) return true
    // A file beside the folders comes after them all. A folder that the order does not know has no
    // rank, so it can import nothing.
    const rank = (path: string): number => {
      const [folder = '', below] = path.slice(`src/${parent}/`.length).split('/')
      return below === undefined ? folders.length : folders.indexOf(folder)
    }
    return rank(target) !== -1 && rank(target) <= rank(file)
  })
}

/** For each file, the files of the project that it imports. */
type Graph = ReadonlyMap<string, readonly string[]>

export function graphOf(texts: ReadonlyMap<string, string>): Graph {
  const targetsOf = (file: string, text: string): readonly string[] =>
    importsOf(text)
      .filter(specifier => specifier.startsWith('.'))
      .map(specifier => posix.join(posix.dirname(file), specifier))
  return new Map(Array.from(texts, ([file, text]) => [file, targetsOf(file, text)]))
}

/** The files that `start` imports, directly or by way of others, and `start` itself. */
export function reachableFrom(graph: Graph, start: string): readonly string[] {
  const reached = new Set([start])
  for (const file of reached) for (const target of graph.get(file) ?? []) reached.add(target)
  return [...reached]
}

/** The imports between folders that have the same parent, at any depth. */
export function folderGraphOf(files: Graph): Graph {
  const folders = new Map<string, readonly string[]>()
  for (const [file, targets] of files)
    for (const target of targets) {
      const from = posix.dirname(file).split('/')
      const to = posix.dirname(target).split('/')
      const depth = from.findIndex((name, at) => name !== to[at]) + 1
      if (depth === 0 || depth > to.length) continue
      const importer = from.slice(0, depth).join('/')
      const imported = to.slice(0, depth).join('/')
      folders.set(importer, [...new Set(folders.get(importer)).add(imported)])
    }
  return folders
}

export function unusedExceptions(files: Graph): readonly string[] {
  return exceptions.flatMap(({ from, to }) => {
    const importers = [...files].filter(([file]) => from.some(place => isIn(file, place)))
    const imported = importers.flatMap(([, targets]) => targets)
    return to.filter(place => !imported.some(target => isIn(target, place)))
  })
}

/**
 * The names that a file imports from the inner folders of the store, and that `dynamesh` does
 * not export. `exported` is the text of `entry/public.ts`.
 */
export function unexportedNames(text: string, exported: string): readonly string[] {
  const namesIn = (source: string, statement: RegExp): readonly string[] =>
    [...source.matchAll(statement)].flatMap(([, names = '']) => names.match(/\w+/g) ?? [])
  const known = namesIn(exported, /export (?:type )?\{([^}]*)\}/g)
  return namesIn(text, /\{([^{}]*)\} from '[./]*store\/(?!api\/|support\/|extension\/)/g).filter(
    name => !known.includes(name)
  )
}

/** The parts of the store that may read the fields of a `RingPeer`. */
const protocolReaders =
  /^src\/store\/(engine\/(driver|cluster)\/|mailbox\/member\/|peer\/operations\/|sync\/local\/unsent\.ts$|engine\/disk\/earlier-releases\/client-hints\.ts$)/

/**
 * A sentence for each line by which another part of the store reaches into the protocol, past
 * `store/engine/driver/protocol.ts`.
 */
export function reachesIntoProtocol(file: string, text: string): readonly string[] {
  if (!file.startsWith('src/store/') || protocolReaders.test(file)) return []
  const reaches = /\bringPeer\??[.[]|\.ringPeer\b|= ringPeer\b|\bringPeer: \{/
  return text.split('\n').flatMap(line => (reaches.test(line) ? [`${file}: ${line.trim()}`] : []))
}

/** One sentence for each file or folder that closes an import cycle. */
export function cycles(graph: Graph): readonly string[] {
  const found: string[] = []
  const left = new Set<string>()
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) found.push([...path.slice(path.indexOf(file)), file].join(' -> '))
    if (left.has(file) || path.includes(file)) return
    for (const target of graph.get(file) ?? []) visit(target, [...path, file])
    left.add(file)
  }
  for (const file of graph.keys()) visit(file, [])
  return found
}
