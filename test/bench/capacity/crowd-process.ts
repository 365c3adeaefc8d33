/**
 * A process with many clients. Each is a whole peer with its own key, ticket and WebSocket, and
 * watches and edits a list.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import { authorityOf, issueTicket, json, type Peer } from '../../../src/entry/nodejs.ts'
import type { CrowdSettings, Order, Report } from './crowd.ts'
import { startClient } from './shared-platform.ts'

interface Client {
  readonly peer: Peer
  edit(): Promise<void>
  /** How many entries of its list its watch shows at this round, or a later one. */
  shows(round: number): number
}

const startsAtOnce = 8
const settings = JSON.parse(process.env['CROWD'] ?? '') as CrowdSettings
const { key, cluster, join, first, count, clientsOfList, roundMs } = settings
const authority = authorityOf(key)
const clients: Client[] = []
/** Each edit writes this, so that a watch tells new edits from old ones. */
let round = 0
const errors: string[] = []
/** The clients of the edge peer that is about to be killed. */
let lost: readonly Client[] = []

// Like pages on the internet, these clients cannot dial the inner addresses of the edge peers.
Object.assign(nodejsTransports, {
  barrier: ({ text }: { readonly text: string }) =>
    text.includes(`/tcp/${new URL(join).port}/`)
      ? undefined
      : { reason: 'not-dialable', message: 'Its address is private.' }
})

async function start(number: number): Promise<Client> {
  const group = String(Math.floor(number / clientsOfList))
  const grants = [{ prefix: `board:${group}`, read: true, write: true }]
  const ticket = ({ peerId }: { readonly peerId: string }): string =>
    issueTicket(key, { cluster, peerId, grants })
  const peer = await startClient({
    cluster,
    authority,
    ticket,
    join,
    storage: 'memory',
    listen: [],
    durable: false
  })
  const board = peer
    .collection('board', {
      codec: json<{ round: number; text: string }>(),
      merge: 'last-write-wins'
    })
    .in(group)
  const live = board.live()
  live.subscribe(() => {})
  const write = () => board.update(String(number), () => ({ round, text: 'x'.repeat(100) }))
  return {
    peer,
    edit: () => untilDone(write),
    shows: wanted => live.snapshot().entries.filter(({ value }) => value.round >= wanted).length
  }
}

/**
 * A call may fail on a machine that is this busy. That is counted, and the call is made again,
 * since the watches wait for it.
 */
async function untilDone(call: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      return void (await call())
    } catch (error) {
      errors.push(String(error))
      await pause(1000)
    }
  }
}

async function allShowRound(): Promise<void> {
  for (
    let left = clients;
    left.length > 0;
    left = left.filter(client => client.shows(round) < clientsOfList)
  )
    await pause(200)
}

async function startAll(): Promise<void> {
  let next = first
  const starter = async (): Promise<void> => {
    while (next < first + count) {
      const client = await start(next++)
      clients.push(client)
      await client.edit()
    }
  }
  await Promise.all(Array.from({ length: startsAtOnce }, starter))
  await allShowRound()
}

/**
 * Every client edits once, at its own moment of the round. Resolves when every watch shows all
 * those edits.
 */
async function editRound(): Promise<void> {
  round++
  await Promise.all(
    clients.map((client, index) =>
      pause((roundMs * index) / clients.length).then(() => client.edit())
    )
  )
  await allShowRound()
}

/** Resolves with the wall-clock time at which a new edit of this client is on a server. */
async function comeBack(client: Client): Promise<number> {
  await client.edit()
  const sync = client.peer.sync()
  const isBack = Promise.withResolvers<void>()
  const look = (): void => (sync.snapshot() === 'on the server' ? isBack.resolve() : undefined)
  const unsubscribe = sync.subscribe(look)
  look()
  await isBack.promise.finally(unsubscribe)
  return Date.now()
}

async function obey(order: Order): Promise<Report> {
  const before = process.cpuUsage()
  if (order.to === 'start') await startAll()
  if (order.to === 'edit') await editRound()
  if (order.to === 'note')
    lost = clients.filter(({ peer }) => peer.status().connections[0]?.peer === order.gateway)
  const backAtMs = order.to === 'come back' ? await Promise.all(lost.map(comeBack)) : []
  const { user, system } = process.cpuUsage(before)
  return { errors, backAtMs, cpuSeconds: (user + system) / 1e6 }
}

process.on('message', (order: Order) => void obey(order).then(report => process.send?.(report)))
process.on('disconnect', () => process.exit())
