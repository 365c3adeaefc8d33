/** Checks the options of `startServer`, and fills them in from the environment. */
import { resolve, sep } from 'node:path'
import process from 'node:process'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { BackupSettings } from '../../store/support/bucket.ts'
import { printable } from '../../store/support/escape.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { startsAnew } from '../../store/support/start-anew.ts'
import { folderOfStorage } from '../files/server/folder-storage.ts'
import { backgroundOptions } from '../jobs/declarations.ts'
import { backupSettingsOf } from './backup/options.ts'
import { meshPath } from '../session/mesh-paths.ts'
import { declaredRules } from '../model/rules.ts'
import { filesBucketOf, type FilesBucket } from './files-bucket.ts'
import type { AnyServerOptions } from './services.ts'

type Logger = NonNullable<PeerOptions['logger']>

/** What cannot change while the server runs. */
export interface Settings {
  readonly folder: string
  readonly cluster: string
  /** The cluster's key, which gives access to everything. Without it, the folder's file is used. */
  readonly key: string | undefined
  /** The authorities of `peer.authority`, whose tickets are accepted beside those of the key. */
  readonly earlierAuthorities: readonly string[]
  readonly join: readonly string[]
  /** The URLs of the app's machines. Each ends in `/mesh`. */
  readonly machines: readonly string[]
  /** How long this machine may serve alone while it reaches no majority of `machines`. */
  readonly islandMs: number | undefined
  readonly filesBucket: FilesBucket | undefined
  /** Where uploads go: into the data folder, `filesBucket`, or a `files.storage` elsewhere. */
  readonly uploadsPlace: 'folder' | 'bucket' | 'storage'
  readonly proxies: readonly string[]
  /**
   * True if the server may start without the app's earlier data, and let in devices that have it.
   */
  readonly startAnew: boolean
  /** How long the start waits for a folder that another process uses, or for another machine. */
  readonly folderWaitMs: number
  readonly backup: BackupSettings | undefined
  /** True for `backup: false`, which tells a backup that was ended from one that was forgotten. */
  readonly declinesBackup: boolean
  readonly logger: Logger
  readonly peer: Partial<PeerOptions>
}

const functionOptions = ['login', 'actions', 'onErase', 'onError']
/** The options that are objects, each with the fields that only `startServer` may set. */
const reservedInNestedOptions = {
  files: ['login', 'origins', 'onError'],
  session: ['login', 'origins', 'onError', 'peer', 'key'],
  peer: ['cluster', 'storage', 'join', 'proxies', 'ticket']
}
const plainOptions = [
  'cluster',
  'data',
  'model',
  'teams',
  'origins',
  'key',
  'join',
  'machines',
  'islandMs',
  'proxies',
  'backup',
  'startAnew',
  'folderWaitMs'
]
const addressesMax = 256
const islandBoundsMs = { min: 5000, max: 30 * 86_400_000 } as const

/**
 * A `true` in the code stays there for good, and would one day start the app without its volume. So
 * in production only the variable consents, whose date expires.
 */
function startAnewOf(reader: OptionReader): boolean {
  const byVariable = startsAnew(process.env)
  const isAsked = reader.boolean('startAnew', byVariable)
  return isAsked && (byVariable || process.env['NODE_ENV'] !== 'production')
}

/** Throws `ERR_OPTIONS` with all problems. */
export function settingsOf(options: AnyServerOptions): Settings {
  const names = [
    ...functionOptions,
    ...Object.keys(reservedInNestedOptions),
    ...plainOptions,
    ...backgroundOptions
  ]
  const reader = new OptionReader('startServer options', options, names)
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  const cluster = reader.text('cluster', '', 64, reader.get('cluster') ?? '')
  const data = reader.text('data', '', 4096, reader.get('data') ?? '')
  for (const name of functionOptions)
    if (typeof reader.get(name) !== 'function' && (name === 'login' || reader.names.includes(name)))
      problem(`${name} must be a function`)
  for (const [name, reserved] of Object.entries(reservedInNestedOptions)) {
    const group = reader.get(name) ?? {}
    if (typeof group !== 'object') problem(`${name} must be an object`)
    else
      for (const option of reserved.filter(one => one in group))
        problem(`${name}.${option} is set by startServer`)
  }
  const machines = machinesOf(reader)
  const settings = {
    cluster,
    key: reader.get('key') === undefined ? variable('KEY') : reader.text('key', '', 4096),
    join: reader.texts('join', listIn(variable('JOIN')), addressesMax),
    machines,
    islandMs: islandMsOf(reader, new Set(machines).size),
    proxies: reader.texts('proxies', listIn(variable('PROXIES')), addressesMax),
    startAnew: startAnewOf(reader),
    folderWaitMs: reader.integer('folderWaitMs', 30_000, 0, 3_600_000)
  }
  // This validates the options `model` and `teams`.
  declaredRules(reader)
  reader.finish()
  const { peer = {} } = options
  const backup = backupSettingsOf(options.backup, {
    variables: process.env,
    data: resolve(data),
    key: settings.key
  })
  const filesBucket = options.files?.storage
    ? undefined
    : filesBucketOf(anyVariable, backup?.bucket.location)
  return {
    ...settings,
    peer,
    folder: resolve(data),
    backup: backup && { ...backup, filesVariables: filesBucket?.variables },
    declinesBackup: options.backup === false,
    filesBucket,
    uploadsPlace: uploadsPlaceOf(options, resolve(data)),
    earlierAuthorities: [peer.authority ?? []].flat(),
    logger: peer.logger ?? consoleLogger()
  }
}

function machinesOf(reader: OptionReader): readonly string[] {
  const urls = reader.texts('machines', listIn(variable('MACHINES')), addressesMax)
  // Each URL must be an origin, perhaps followed by `/mesh`. Any other becomes '', and fails below.
  const origins = urls.map(url => /^(https?:\/\/[^/@?#]+)(\/mesh)?\/?$/.exec(url)?.[1] ?? '')
  if (!origins.every(origin => URL.canParse(origin)))
    reader.problem(
      'ERR_OPTIONS',
      'machines, or DYNAMESH_MACHINES, must have URLs such as http://10.0.0.1:3000'
    )
  const { storage = variable('FILES') } = Object(reader.get('files')) as { storage?: unknown }
  if (urls.length > 0 && storage === undefined)
    reader.problem(
      'ERR_OPTIONS',
      'on several machines, an upload in the folder of one would be missing on the others: name a ' +
        'bucket in DYNAMESH_FILES, or give files.storage'
    )
  return origins.map(origin => origin + meshPath)
}

function islandMsOf(reader: OptionReader, machines: number): number | undefined {
  const islandMs = reader.integer('islandMs', undefined, islandBoundsMs.min, islandBoundsMs.max)
  const { replicas = 3 } = Object(reader.get('peer')) as Partial<PeerOptions>
  if (islandMs !== undefined && (machines === 0 || machines > Number(replicas)))
    reader.problem(
      'ERR_OPTIONS',
      `islandMs is for a machine that has every key: name at most ${replicas} machines in ` +
        'machines, or in DYNAMESH_MACHINES'
    )
  if (islandMs !== undefined && replicas === 'all')
    reader.problem(
      'ERR_OPTIONS',
      "islandMs needs a number as peer.replicas: with 'all' there is no majority to be cut off from"
    )
  return islandMs
}

const variable = (name: string): string | undefined => anyVariable(`DYNAMESH_${name}`)

/**
 * Reads an environment variable. An empty one counts as not set, because a container's template
 * leaves the variables empty that are not used.
 */
function anyVariable(name: string): string | undefined {
  const value = process.env[name]?.trim()
  return value === '' ? undefined : value
}

const listIn = (text = ''): readonly string[] => text.split(/[,\s]+/).filter(part => part !== '')

function uploadsPlaceOf(options: AnyServerOptions, data: string): Settings['uploadsPlace'] {
  const storage = options.files?.storage
  if (!storage) return variable('FILES') === undefined ? 'folder' : 'bucket'
  return folderOfStorage(storage)?.startsWith(data + sep) === true ? 'folder' : 'storage'
}

/** A logger that prints each warning once, because a peer repeats a warning at each new attempt. */
function consoleLogger(): Logger {
  const logged = new RecentMap<string, true>(256)
  const warn: Logger['warn'] = (message, details) => {
    const text = printable(`dynamesh: ${message} ${JSON.stringify(details) ?? ''}`).trimEnd()
    // oxlint-disable-next-line no-console -- This is the app server's log.
    if (logged.get(text) === undefined) console.warn(text)
    logged.set(text, true)
  }
  return { debug: () => {}, info: () => {}, warn }
}
