/** A peer as a process of its own: `dynamesh start`, asked through its control socket. */
import { createWriteStream, type WriteStream } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import type { Access } from '../../../src/cli/access/access.ts'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { secretVariable } from '../../../src/cli/access/secrets.ts'
import { youngHeapFlag } from '../../../src/cli/young-heap.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import {
  filesystemStorage,
  type DeleteOptions,
  type GetOptions,
  type MemberInfo,
  type PeerStatus,
  type PutOptions,
  type RingInfo,
  type ValueInput
} from '../../../src/entry/nodejs.ts'
import type { StorageRow } from '../../../src/dynamo/ports/storage.ts'
import { rowsOnDisk } from '../storage/disk-rows.ts'
import { metaKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { cartCodec, mergeCarts, withItem, type CartItem } from '../cart.ts'
import { Inspector, liveBytes } from './inspector.ts'
import { endWithThisProcess } from './own-children.ts'
import { RunningProgram } from './program-process.ts'
import type {
  DeleteAnswer,
  MemorySample,
  ReadAnswer,
  StoredKeys,
  TestPeer,
  WriteAnswer
} from '../test-peer.ts'

/** The command line as `npm run build` makes it. */
export const programFile: string = fileURLToPath(
  new URL('../../../dist/cli/main.js', import.meta.url)
)

export interface PeerSettings {
  readonly name: string
  readonly cluster: string
  readonly folder: string
  readonly port: number
  readonly webSocketPort: number
  /** Addresses of a proxy that lead here. */
  readonly announce?: readonly string[]
  /**
   * Where a long run keeps all that the peer prints. Such a peer is the program in `dist/`, is
   * verbose unless `flags` are given, and has a debugger, by which its memory is measured.
   */
  readonly logFile?: string
  /** Further flags for `dynamesh start`. */
  readonly flags?: readonly string[]
  /** Secrets of the cluster at the next start, the newest first. @default none */
  readonly secrets?: () => readonly string[]
}

const pageBytes = 4096
/** Matches unexpected errors on a peer's standard error. */
const surprise = /^dynamesh|inside dynamesh failed|^\s*\w*Error: /

export class PeerProcess implements TestPeer {
  readonly name: string
  readonly complaints: string[] = []
  readonly #settings: PeerSettings
  readonly #log: WriteStream | undefined
  #access: Access | undefined
  #program: RunningProgram | undefined
  #join: readonly string[] = []
  #addresses: readonly string[] = []
  #debuggerUrl = ''
  #state: 'down' | 'starting' | 'up' | 'paused' = 'down'
  #peerId = ''
  #startedAtMs = 0
  #life = 0

  constructor(settings: PeerSettings) {
    this.name = settings.name
    this.#settings = settings
    this.#log =
      settings.logFile === undefined
        ? undefined
        : createWriteStream(settings.logFile, { flags: 'a' })
  }

  get isServing(): boolean {
    return this.#state === 'up'
  }

  get peerId(): string {
    return this.#peerId
  }

  /** The process; `undefined` while there is none. */
  get pid(): number | undefined {
    return this.#state === 'down' ? undefined : this.#program?.child.pid
  }

  /** Addresses that others join by. */
  addresses(kind: 'tcp' | 'websocket'): readonly string[] {
    return this.#addresses.filter(address => address.includes('/ws') === (kind === 'websocket'))
  }

  /**
   * Starts the process and waits until it serves. Without `join` it joins as it did the last time.
   */
  async start(join: readonly string[] = this.#join): Promise<void> {
    this.#join = join
    this.#state = 'starting'
    this.#life++
    this.#startedAtMs = performance.now()
    const program = this.#launch()
    this.#program = program
    endWithThisProcess(program.child)
    program.child.once('exit', (code, signal) => {
      if (this.#state === 'down' || this.#program !== program) return
      this.#state = 'down'
      this.complaints.push(`ended by itself with ${String(code ?? signal)}`)
    })
    const { peerId, addresses } = await program.event(line => line.event === 'ready')
    this.#peerId = String(peerId)
    this.#addresses = addresses as readonly string[]
    this.#access = await controlClient(this.#settings.folder)
    this.#state = 'up'
  }

  pause(): void {
    this.#state = 'paused'
    this.#program?.child.kill('SIGSTOP')
  }

  resume(): void {
    this.#program?.child.kill('SIGCONT')
    this.#state = 'up'
  }

  /** Kills the process without warning. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  async stop(): Promise<void> {
    const code = await this.#end('SIGTERM')
    if (code !== 0)
      throw new Error(
        `${this.name} ended with ${String(code)} when it was told to stop: ${this.#program?.notes.slice(-20).join('\n')}`
      )
  }

  /**
   * Empties the disk of a process that is not running; nothing but the key pair is left, as on a
   * new disk of the same machine.
   */
  async wipe(): Promise<void> {
    const { folder } = this.#settings
    const seedKey = metaKey('seed')
    const old = filesystemStorage(folder)
    await old.open()
    const [seed] = await old.read([seedKey])
    await old.close()
    await rm(folder, { recursive: true })
    if (seed === undefined) throw new Error(`${this.name} has no key pair`)
    const empty = filesystemStorage(folder)
    await empty.open()
    await empty.write([{ type: 'put', key: seedKey, value: seed }])
    await empty.close()
  }

  get(key: string, options: GetOptions = {}): Promise<ReadAnswer> {
    return this.#asked().get(encodeUtf8(key), options)
  }

  put(
    key: string,
    context: Uint8Array | undefined,
    value: ValueInput,
    options: PutOptions = {}
  ): Promise<WriteAnswer> {
    return this.#asked().put(
      encodeUtf8(key),
      context,
      typeof value === 'string' ? encodeUtf8(value) : value,
      options
    )
  }

  async addToCart(
    id: string,
    item: CartItem,
    options: { readonly timeoutMs?: number } = {}
  ): Promise<WriteAnswer> {
    const { values, context } = await this.get(`cart:${id}`, options)
    const carts = values.map(value => cartCodec.decode(value))
    return this.put(
      `cart:${id}`,
      context,
      cartCodec.encode(withItem(carts.length > 1 ? mergeCarts(carts) : carts[0], item)),
      options
    )
  }

  delete(
    key: string,
    context: Uint8Array | undefined,
    options: DeleteOptions = {}
  ): Promise<DeleteAnswer> {
    return this.#asked().delete(encodeUtf8(key), context, options)
  }

  status(): Promise<PeerStatus> {
    return this.#asked().status()
  }

  members(): Promise<readonly MemberInfo[]> {
    return this.#asked().members()
  }

  /** An operator declares a member gone for good. */
  async evict(peerId: string): Promise<void> {
    await this.#asked().evict(peerId, { force: true })
  }

  ring(): Promise<RingInfo> {
    return this.#asked().ring()
  }

  async keys(): Promise<StoredKeys> {
    const keys = new Map<string, string>()
    for await (const { text, hash } of this.#asked().keys({})) keys.set(text ?? '', hash)
    return keys
  }

  async memory(): Promise<MemorySample> {
    const ageMs = performance.now() - this.#startedAtMs
    const life = this.#life
    // Attach only briefly: an exiting process waits for its debuggers to disconnect.
    const inspector = new Inspector(this.#debuggerUrl)
    const heapBytes = await liveBytes(method => inspector.send(method)).finally(() =>
      inspector.close()
    )
    const statm = await readFile(`/proc/${this.pid}/statm`, 'utf8')
    return { life, ageMs, heapBytes, residentBytes: Number(statm.split(' ')[1]) * pageBytes }
  }

  /** Timers, sockets and everything else that the process waits for, by name. */
  async resources(): Promise<readonly string[]> {
    const inspector = new Inspector(this.#debuggerUrl)
    try {
      const expression = 'process.getActiveResourcesInfo()'
      const answer = await inspector.send('Runtime.evaluate', { expression, returnByValue: true })
      return (answer as { readonly result: { readonly value: readonly string[] } }).result.value
    } finally {
      inspector.close()
    }
  }

  async rows(): Promise<readonly StorageRow[]> {
    return rowsOnDisk(filesystemStorage(this.#settings.folder))
  }

  /** Leaves no process behind, whatever happened before. */
  async end(): Promise<void> {
    await this.#end('SIGKILL')
    this.#log?.end()
  }

  #asked(): Access {
    if (this.#access === undefined) throw new Error(`${this.name} was never started`)
    return this.#access
  }

  #launch(): RunningProgram {
    const { cluster, folder, port, webSocketPort, announce = [], flags, secrets } = this.#settings
    const isWatched = this.#log !== undefined
    const words = [
      [
        'start',
        '--cluster',
        cluster,
        '--data',
        folder,
        '--port',
        String(port),
        '--ws-port',
        String(webSocketPort)
      ],
      flags ?? (isWatched ? ['--verbose'] : []),
      this.#join.flatMap(address => ['--join', address]),
      announce.flatMap(address => ['--announce', address])
    ]
    return new RunningProgram(words.flat(), isWatched ? programFile : undefined, {
      // Beside the debugger the program does not set its own flag, and its memory is measured.
      nodeFlags: isWatched ? ['--inspect=127.0.0.1:0', youngHeapFlag] : [],
      env: secrets === undefined ? {} : { [secretVariable]: secrets().join('\n') },
      isTied: true,
      onLine: (line, output) => {
        this.#log?.write(`${new Date().toISOString()} ${line}\n`)
        if (output === 'stderr') this.#noted(line)
      }
    })
  }

  async #end(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | string | null> {
    if (this.#program === undefined || this.#state === 'down') return 0
    this.#state = 'down'
    return this.#program.stop(signal)
  }

  #noted(line: string): void {
    const url = /^Debugger listening on (\S+)/.exec(line)?.[1]
    if (url !== undefined) this.#debuggerUrl = url
    else if (surprise.test(line)) this.complaints.push(`said: ${line}`)
  }
}
