/** `node job-process.ts JOB`: writes, reads and clears the entries of one job, by its interface. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type * as Http from '../../../src/entry/http.ts'
import type { Peer, PeerOptions } from '../../../src/entry/public.ts'
import type * as Relay from '../../../src/entry/relay.ts'
import { until } from '../../../src/store/support/live.ts'
import { forEachConcurrently } from '../../../src/store/support/semaphore.ts'
import { projectFolder } from '../../setup/project.ts'
import { costsUs, job, rows, scopes, timed, type Job } from './job.ts'
import { dynamesh, items, model } from './model.ts'

const built = (path: string): string => join(projectFolder, 'dist', path)
const entry = async <Module>(name: string) =>
  (await import(pathToFileURL(built(`entry/${name}.js`)).href)) as Module
const cluster = 'bulk'
const httpInFlight = 32
/** A batch takes at most 10,000 writes and 32 MiB. */
const batchEntries = job.bytes > 1000 ? 500 : 5000
const never = new AbortController().signal
let peers = 0

const peerWith = (options: Partial<PeerOptions>): Promise<Peer> =>
  dynamesh.createPeer({ cluster, storage: join(job.folder, `${++peers}`), ...options })
const newServer = () => peerWith({ durable: true, listen: ['/ip4/127.0.0.1/tcp/0'] })
const listOf = (peer: Peer, scope: string) => peer.collection('items', items).in(scope)

async function listening(listener?: RequestListener) {
  const http = createServer(listener).listen(0, '127.0.0.1')
  await once(http, 'listening')
  return { http, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
}

/** Runs `work` for each list in turn, and adds up its results. */
async function sumOver(work: (scope: string) => Promise<number>): Promise<number> {
  let sum = 0
  for (const scope of scopes) sum += await work(scope)
  return sum
}

async function write(peer: Peer): Promise<number> {
  const all = rows()
  for (let from = 0; from < job.entries; from += batchEntries) {
    const next = Array.from({ length: batchEntries }).flatMap(() => all.next().value ?? [])
    await peer.batch(batch => {
      for (const { scope, id, value } of next) batch.put(listOf(peer, scope), id, value)
    })
  }
  await peer.sent()
  return job.entries
}

const read = (peer: Peer) =>
  sumOver(async scope => (await listOf(peer, scope).entries()).entries.length)

async function clear(peer: Peer): Promise<number> {
  const { deleted } = await peer.collection('items', items).clear({ groups: scopes })
  await peer.sent()
  return deleted
}

/** One peer writes, and a new one reads and clears. */
async function byPeers(start: () => Promise<Peer>): Promise<void> {
  const [writer, reader] = [await start(), await start()]
  await timed('write', () => write(writer))
  await writer.stop()
  await timed('read', () => read(reader))
  await timed('clear', () => clear(reader))
}

const ways: Record<Job['way'], () => Promise<void>> = {
  /** Clients that own nothing, and one server. */
  async library() {
    const { addresses } = (await newServer()).status()
    await byPeers(() => peerWith({ join: addresses, weight: 0, durable: false }))
  },

  /** Devices with tickets and outboxes, and a server that checks each write by a model. */
  async app() {
    const key = dynamesh.createKey()
    const data = join(job.folder, 'app')
    const options = { cluster, data, key, startAnew: true, model, login: () => undefined }
    const { http, url } = await listening()
    ;(await dynamesh.startServer(options)).attach(http)
    const grants = [{ prefix: 'items', read: true, write: true }]
    await byPeers(() =>
      peerWith({
        authority: dynamesh.authorityOf(key),
        ticket: ({ peerId }) => dynamesh.issueTicket(key, { cluster, peerId, grants }),
        join: `${url}/mesh`
      })
    )
  },

  /** The writer has gone when a newcomer gets the group from its mailbox. */
  async group() {
    const { startRelay } = await entry<typeof Relay>('relay')
    const mailboxes = join(job.folder, 'relay')
    const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
    const invite = dynamesh.createInvite({ relays: relay.url })
    const founder = await peerWith({ ...invite, founder: true })
    const inMailbox = async (peer: Peer, work: Promise<number>): Promise<number> => {
      const handled = await work
      await until(peer.group(), ({ isInMailbox }) => isInMailbox === true, never)
      return handled
    }
    await timed('write', () => inMailbox(founder, write(founder)))
    await founder.stop()
    let newcomer = founder
    await timed('read', async () => {
      newcomer = await peerWith({ ...invite, invited: true })
      await until(newcomer.group(), ({ firstSync }) => firstSync === 'complete', never)
      return read(newcomer)
    })
    await timed('clear', () => inMailbox(newcomer, clear(newcomer)))
  },

  /** A request for each entry, and for each page of a read. The figures include the caller. */
  async http() {
    const { httpHandler, nodejsListener } = await entry<typeof Http>('http')
    const grants = [{ prefix: 'items', read: true, write: true }]
    const login = () => ({ user: 'job', grants })
    const handler = httpHandler(await newServer(), { collections: { items }, login })
    const { url } = await listening(nodejsListener(handler))
    const entries = `${url}/collections/items/entries`
    const ask = async (target: string, request?: RequestInit): Promise<string> => {
      const response = await fetch(target, request)
      const text = await response.text()
      assert(response.ok, text)
      return text
    }
    const written = [...rows()]
    const forEach = async (method: string): Promise<number> => {
      await forEachConcurrently(written, httpInFlight, async ({ scope, id, value }) => {
        const body = method === 'PUT' ? JSON.stringify(value) : null
        await ask(`${entries}/${id}?group=${scope}`, { method, body })
      })
      return written.length
    }
    const readList = async (scope: string): Promise<number> => {
      let count = 0
      for (let next: string | null = `?group=${scope}&limit=1000`; next !== null;) {
        const text = await ask(new URL(next, entries).href)
        const page = JSON.parse(text) as { entries: unknown[]; next: string | null }
        count += page.entries.length
        next = page.next
      }
      return count
    }
    await timed('write', () => forEach('PUT'))
    await timed('read', () => sumOver(readList))
    await timed('clear', () => forEach('DELETE'))
  },

  /** `dynamesh export` from one server, and `dynamesh import` into another. */
  async cli() {
    const [source, target] = [await newServer(), await newServer()]
    await write(source)
    const modelFile = fileURLToPath(new URL('model.ts', import.meta.url))
    const file = join(job.folder, 'items.jsonl')
    const run = async (at: Peer, ...command: string[]): Promise<string> => {
      const way = ['--join', at.status().addresses[0] ?? '', '--cluster', cluster, '--open']
      const all = [built('cli/main.js'), ...command, '--model', modelFile, ...way]
      return (await promisify(execFile)(process.execPath, all, { maxBuffer: Infinity })).stdout
    }
    await timed('read', async () => {
      writeFileSync(file, await run(source, 'export', '--collection', 'items'))
      return readFileSync(file, 'utf8').split('"title"').length - 1
    })
    await timed('write', () => run(target, 'import', file, '--any-team').then(() => job.entries))
    assert.equal(await read(target), job.entries)
  }
}

await ways[job.way]()
process.send?.({ ...costsUs, peakMegabytes: process.resourceUsage().maxRSS / 1000 })
