/** An edge peer of the end-to-end test: `dynamesh start` as a process of its own, asked through its control socket. */
import {
  filesystemStorage,
  type GetOptions,
  type MemberInfo,
  type PeerStatus,
  type PutOptions,
  type RingInfo
} from '../../src/entry/nodejs.ts'
import type { StorageRow } from '../../src/ports/storage.ts'
import { rowsOnDisk } from './disk-rows.ts'
import { encodeUtf8 } from '../../src/core/codec.ts'
import type { Access } from '../../src/cli/access/access.ts'
import { controlClient } from '../../src/cli/access/control/client.ts'
import { RunningProgram } from './program-process.ts'
import { cartCodec, mergeCarts, withItem, type Cart, type CartItem } from './cart.ts'
import type { Read, TestPeer, Written } from './test-peer.ts'

export interface EdgeSettings {
  readonly name: string
  readonly cluster: string
  readonly folder: string
  readonly port: number
  readonly webSocketPort: number
  readonly join: readonly string[]
}

export class EdgePeer implements TestPeer {
  readonly name: string
  readonly #settings: EdgeSettings
  #program: RunningProgram
  #access: Access
  #peerId = ''
  #addresses: readonly string[] = []

  private constructor(settings: EdgeSettings, program: RunningProgram, access: Access) {
    this.name = settings.name
    this.#settings = settings
    this.#program = program
    this.#access = access
  }

  /** Launches the process; it serves once it is {@link ready}. */
  static async create(settings: EdgeSettings): Promise<EdgePeer> {
    return new EdgePeer(settings, launch(settings), await controlClient(settings.folder))
  }

  /** Launches the process and waits until it serves. */
  static async start(settings: EdgeSettings): Promise<EdgePeer> {
    const edge = await EdgePeer.create(settings)
    await edge.ready()
    return edge
  }

  get peerId(): string {
    return this.#peerId
  }

  /** Addresses that others join by. */
  addresses(kind: 'tcp' | 'websocket'): readonly string[] {
    return this.#addresses.filter(address => address.includes('/ws') === (kind === 'websocket'))
  }

  async get(key: string, options: GetOptions = {}): Promise<Read> {
    const { values, siblings, context } = await this.#access.get(encodeUtf8(key), options)
    return { values, writers: siblings.map(({ writer }) => writer), context }
  }

  put(key: string, context: Uint8Array | undefined, value: Uint8Array, options: PutOptions = {}): Promise<Written> {
    return this.#access.put(encodeUtf8(key), context, value, options)
  }

  putCart(id: string, cart: Cart): Promise<Written> {
    return this.put(`cart:${id}`, undefined, cartCodec.encode(cart))
  }

  async addToCart(id: string, item: CartItem, options: { readonly timeoutMs?: number } = {}): Promise<Written> {
    const { values, context } = await this.get(`cart:${id}`, options)
    const carts = values.map(value => cartCodec.decode(value))
    return this.put(`cart:${id}`, context, cartCodec.encode(withItem(carts.length > 1 ? mergeCarts(carts) : carts[0], item)), options)
  }

  status(): Promise<PeerStatus> {
    return this.#access.status()
  }

  members(): Promise<readonly MemberInfo[]> {
    return this.#access.members()
  }

  async keys(): Promise<readonly string[]> {
    const keys: string[] = []
    for await (const { text } of this.#access.keys({})) keys.push(text ?? '')
    return keys
  }

  ring(): Promise<RingInfo> {
    return this.#access.ring()
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#program.child.kill(signal)
  }

  /** Kills the process without warning. */
  async kill(): Promise<void> {
    await this.#program.stop('SIGKILL')
  }

  /** Starts it again on the same folder and ports. */
  async restart(): Promise<void> {
    this.#program = launch(this.#settings)
    this.#access = await controlClient(this.#settings.folder)
    await this.ready()
  }

  async stop(): Promise<void> {
    const code = await this.#program.stop('SIGTERM')
    if (code !== 0) throw new Error(`${this.name} ended with ${code}: ${this.#program.notes.join('\n')}`)
  }

  /** Leaves no process behind, whatever happened before. */
  async end(): Promise<void> {
    this.#program.child.kill('SIGKILL')
    await this.#program.ended
  }

  async rows(): Promise<readonly StorageRow[]> {
    return rowsOnDisk(filesystemStorage(this.#settings.folder))
  }

  async ready(): Promise<void> {
    const { peerId, addresses } = await this.#program.event(line => line.event === 'ready')
    this.#peerId = String(peerId)
    this.#addresses = addresses as readonly string[]
  }
}

function launch({ cluster, folder, port, webSocketPort, join }: EdgeSettings): RunningProgram {
  const joins = join.flatMap(address => ['--join', address])
  return new RunningProgram([
    'start',
    '--cluster',
    cluster,
    '--data',
    folder,
    '--port',
    String(port),
    '--ws-port',
    String(webSocketPort),
    ...joins
  ])
}
