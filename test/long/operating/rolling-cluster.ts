/**
 * Three server processes that are restarted one at a time with other programs, while clients write.
 * It remembers what was acknowledged.
 */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer, createSecret, type Peer, type PeerOptions } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { poll } from '../../setup/poll.ts'
import { RunningPeer } from '../../setup/processes/program-process.ts'
import { samplesOf, scrape, urlOf } from '../../setup/scrape.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

const serverCount = 3
/** So many sets are shared by all writers, which therefore meet in them. */
const setCount = 50

const itemsOf = (values: readonly Uint8Array[]): readonly string[] =>
  values.flatMap(value => Buffer.from(value).toString().split(' '))
const setOf = (item: string): string => `set-${Number(item.split('.')[1]) % setCount}`

export async function eventsOf(server: RunningPeer, name: string): Promise<number> {
  return samplesOf(await scrape(server))[`events_total{event="${name}"}`] ?? 0
}

export class RollingCluster {
  /** A scratch folder, which is removed when the process ends. */
  readonly folder: string = newFolder('upgrade')
  readonly servers: RunningPeer[] = []
  /**
   * The address of each server for TCP, and for WebSockets. A server keeps them when it is
   * restarted.
   */
  readonly addresses: string[] = []
  readonly webSockets: string[] = []
  readonly #secret = createSecret()
  readonly #ports = freePorts('127.0.0.1', serverCount)
  /** The items that each writer has had acknowledged. */
  readonly #acknowledged: string[][] = []
  readonly #writers: Promise<void>[] = []
  #isWriting = true
  #retries = 0

  constructor() {
    process.env['DYNAMESH_SECRET'] = this.#secret
    process.on('exit', () => {
      for (const { child } of this.servers) child.kill('SIGKILL')
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
    })
  }

  /**
   * The options of a peer that stores nothing for others, so that it cannot hide a loss of the
   * servers.
   */
  get clientOptions(): PeerOptions {
    return {
      cluster: 'shop',
      secret: this.#secret,
      storage: 'memory',
      weight: 0,
      listen: [],
      join: this.addresses
    }
  }

  /** Each item is two writes. */
  get writes(): number {
    return 2 * this.#acknowledged.flat().length
  }

  /** Starts all servers. Without a `program` they run today's code. */
  async start(program?: string): Promise<void> {
    for (let index = 0; index < serverCount; index++) await this.restart(index, program)
  }

  /** Stops a server if it runs, starts `program` on its folder, and waits until it is ready. */
  async restart(
    index: number,
    program?: string,
    signal: NodeJS.Signals = 'SIGTERM'
  ): Promise<void> {
    await this.servers[index]?.stop(signal)
    const ports = await this.#ports
    const joins = this.addresses.flatMap((address, other) =>
      other === index ? [] : ['--join', address]
    )
    const words = ['--cluster', 'shop', '--host', '127.0.0.1', '--metrics-port', '0', ...joins]
    const server = new RunningPeer(join(this.folder, `data-${index}`), words, program, ports[index])
    this.servers[index] = server
    const addresses = await server.addresses()
    this.addresses[index] = addresses[0] ?? ''
    this.webSockets[index] = addresses.find(address => address.includes('/ws')) ?? ''
    await poll('/ready', async () => (await fetch(await urlOf(server, '/ready'))).ok)
  }

  async repair(index: number): Promise<void> {
    const data = this.servers[index]?.data ?? assert.fail('there is no such server')
    await poll(
      'dynamesh repair',
      async () => (await runCommand(['repair', '--data', data])).code === 0
    )
  }

  /**
   * Writes until {@link verify}. Each item becomes a key of its own, and is added to a set that
   * other writers change too.
   */
  addWriter(client: Peer): void {
    const acknowledged: string[] = []
    const writer = this.#acknowledged.push(acknowledged)
    const write = async (): Promise<void> => {
      while (this.#isWriting) {
        const item = `${writer}.${acknowledged.length}`
        await this.#retried(() => client.put(item, null, item, { w: 2 }))
        await this.#retried(() =>
          client.update(setOf(item), values => [...new Set([...itemsOf(values), item])].join(' '), {
            r: 2,
            w: 2
          })
        )
        acknowledged.push(item)
      }
    }
    this.#writers.push(write())
  }

  /** Waits until every writer has had `count` more items acknowledged. */
  async writeMore(count: number): Promise<void> {
    const goals = this.#acknowledged.map(({ length }) => length + count)
    await poll('every writer goes on', () =>
      this.#acknowledged.every(({ length }, writer) => length >= (goals[writer] ?? 0))
    )
  }

  async assertNoFaults(): Promise<void> {
    for (const server of this.servers)
      for (const event of ['wire.malformed', 'internal.errors'])
        assert.equal(await eventsOf(server, event), 0, `${server.data}: ${event}`)
  }

  /**
   * Ends the writing. Then all servers must hold the same records, with every acknowledged write in
   * them. Answers a summary.
   */
  async verify(): Promise<string> {
    this.#isWriting = false
    await Promise.all(this.#writers)
    await this.repair(0)
    assert.equal(
      new Set(await Promise.all(this.servers.map(recordsOf))).size,
      1,
      'all servers hold the same records'
    )
    // A new peer remembers no write of its own.
    const reader = await createPeer(this.clientOptions)
    const read = async (key: string): Promise<readonly string[]> =>
      itemsOf((await this.#retried(() => reader.get(key, { r: 2 }))).values)
    const items = this.#acknowledged.flat()
    // Each set is read once, together with the keys of its items.
    for (const set of new Set(items.map(setOf))) {
      const held = new Set(await read(set))
      const check = async (item: string): Promise<void> => {
        assert.ok(held.has(item), `${set} has lost ${item}`)
        assert.ok((await read(item)).includes(item), `the key ${item} is lost`)
      }
      await Promise.all(items.filter(item => setOf(item) === set).map(check))
    }
    await reader.stop()
    return `0 of ${this.writes} acknowledged writes lost, ${this.#retries} retries, equal records on all servers`
  }

  async #retried<Result>(call: () => Promise<Result>): Promise<Result> {
    let result: { readonly value: Result } | undefined
    const attempt = async (): Promise<boolean> => {
      try {
        result = { value: await call() }
      } catch (error) {
        // The error may be of another release, and so of another class.
        if (!(error instanceof Error && 'retryable' in error && error.retryable === true))
          throw error
        this.#retries += 1
      }
      return result !== undefined
    }
    if (!(await attempt())) await poll('a retry', attempt)
    return (result ?? assert.fail('the call has no result')).value
  }
}

async function recordsOf({ data }: RunningPeer): Promise<string> {
  const hashes: string[] = []
  for await (const { text, hash } of (await controlClient(data)).keys({}))
    hashes.push(`${text} ${hash}`)
  return hashes.join()
}
