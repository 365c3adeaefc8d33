/**
 * A public app over real sockets and disks. Its login route and its visitors are the code of the
 * documents.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import express, { type Router } from 'express'
import { expect, onTestFinished, test, vi } from 'vitest'
import { termsOf } from '../../../../src/dynamo/core/members/ticket.ts'
import {
  authorityOf,
  createKey,
  encrypted,
  issueTicket,
  record,
  text,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { readText } from '../../../setup/project.ts'
import { readmeBlocks } from '../../../setup/readme-blocks.ts'
import {
  addressOf,
  errorOf,
  startCluster,
  startPeer,
  temporaryFolder,
  until
} from '../../../setup/peers.ts'

/** Imports a block of the manual, or else the file of that name beside this test. */
async function documented<Exports>(file: string): Promise<Exports> {
  const path = join(await temporaryFolder(), 'block.mjs')
  const code =
    readmeBlocks().find(block => block.file === file)?.text ??
    readText(`test/nodejs/app/session/${file}`)
  const [library, framework] = ['../../../../src/entry/nodejs.ts', 'express'].map(
    name => `'${import.meta.resolve(name)}'`
  ) as [string, string]
  await writeFile(
    path,
    code.replace(/'dynamesh(\/server)?'/, library).replace("'express'", framework)
  )
  return (await import(path)) as Exports
}

async function bytesBelow(folder: string): Promise<Buffer> {
  const files = (await readdir(folder, { recursive: true, withFileTypes: true })).filter(entry =>
    entry.isFile()
  )
  return Buffer.concat(
    await Promise.all(files.map(file => readFile(join(file.parentPath, file.name))))
  )
}

test('two users and a public page: each has only what is theirs, one is revoked while writing, and no disk holds a private text', async () => {
  const key = createKey()
  const authority = authorityOf(key)
  vi.stubEnv('DYNAMESH_KEY', key)
  onTestFinished(() => void vi.unstubAllEnvs())
  const as = (role: 'replica' | 'operator'): Partial<PeerOptions> => ({
    cluster: 'shop',
    authority,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'shop', peerId, role })
  })
  const folder = await temporaryFolder()
  const edges = await startCluster(3, index => ({
    ...as('replica'),
    storage: join(folder, `${index}`),
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  }))
  const { startBackEnd } = await documented<{
    startBackEnd: (key: string, join: readonly string[]) => Promise<Peer>
  }>('back-end.js')
  const server = await startBackEnd(key, edges.map(addressOf))
  onTestFinished(() => server.stop())
  await server.put('news', null, 'Open on Sundays', { w: 3 })

  const sessions = new Map([
    ['of-ann', { id: '4' }],
    ['of-bob', { id: '42' }]
  ])
  const app = express()
    .use((request, _response, next) => {
      Object.assign(request, { user: sessions.get(request.headers.cookie ?? '') })
      next()
    })
    .use((await documented<{ tickets: Router }>('tickets.js')).tickets)
    .listen(0, '127.0.0.1')
  onTestFinished(() => void app.close())
  await once(app, 'listening')
  const { visit } = await documented<{ visit: (options: object) => Promise<Peer> }>('visitor.js')
  const site = `http://127.0.0.1:${(app.address() as AddressInfo).port}`
  const visitors = await Promise.all(
    ['of-ann', 'of-bob', ''].map((cookie, index) =>
      visit({
        site,
        authority,
        storage: 'memory',
        join: [addressOf(edges[index] as Peer)],
        headers: { cookie }
      })
    )
  )
  for (const visitor of visitors) onTestFinished(() => visitor.stop({ discard: true }))
  const [ann, bob, guest] = visitors as [Peer, Peer, Peer]
  for (const visitor of visitors)
    await until(visitor, () => visitor.status().connections.length > 0)

  const notes = (peer: Peer, user: string) =>
    peer
      .collection('user', {
        of: encrypted(record({ title: text() }), [{ id: '1', key: randomBytes(32) }])
      })
      .in(user)
  for (const [peer, user] of [
    [ann, '4'],
    [bob, '42']
  ] as const) {
    const mine = notes(peer, user)
    await mine.put('diary', { title: 'Nobody may know' }, { w: 3 })
    expect(await mine.get('diary', { r: 3 })).toMatchObject({ value: { title: 'Nobody may know' } })
    for (const other of visitors.filter(visitor => visitor !== peer))
      for (const call of [
        () => other.range(`user:${user}`),
        () => other.put([`user:${user}`, 'diary'], null, 'x')
      ])
        expect((await errorOf(call)).code).toBe('ERR_FORBIDDEN')
  }
  expect((await guest.get('news', { r: 3 })).texts).toEqual(['Open on Sundays'])
  expect((await errorOf(() => guest.put('news', null, 'Closed'))).code).toBe('ERR_FORBIDDEN')

  let written = 0
  let revoked: Promise<unknown> | undefined
  const ended = await errorOf(async () => {
    for (; ; written++) {
      await bob.put(['user:42:log', `${written}`], null, 'line', { w: 2 })
      if (written === 5) revoked = server.revoke(bob.peerId, { onlyClient: true })
    }
  })
  expect([ended.code, await revoked]).toMatchObject(['ERR_WRITE_QUORUM', { confirmed: true }])
  await until(bob, () => bob.status().refusal !== undefined)
  expect(bob.status().refusal?.message).toMatch(/revoked/)
  expect(bob.status().refusal?.code).toBe('ERR_REVOKED')
  expect(await bob.put('user:42/late', null, 'x')).toMatchObject({ durable: false })
  for (let line = 0; line < written; line++)
    expect((await server.get(['user:42:log', `${line}`])).texts).toEqual(['line'])
  expect((await server.get('user:42/late')).texts).toEqual([])
  expect(await ann.put('user:4/still', null, 'here')).toMatchObject({ durable: true })

  for (const [index, edge] of edges.entries()) {
    await edge.stop()
    const disk = await bytesBelow(join(folder, `${index}`))
    expect(
      ['Open on Sundays', 'diary', 'Nobody may know', key].map(words => disk.includes(words))
    ).toEqual([true, true, false, false])
  }
})

test('the ticket of the free plan has the limits that the guide shows', async () => {
  const { freePlan } = await documented<{
    freePlan: (key: string, peerId: string, user: string) => string
  }>('quota.js')
  const { peerId } = await startPeer()
  expect(termsOf(parseTicketText(freePlan(createKey(), peerId, '4')).ticket)).toMatchObject({
    grants: [{ itemsMax: 1000 }],
    limits: { requestsPerSecond: 200, writtenBytesPerSecond: 100_000, watches: 100 }
  })
})

interface Boards {
  ticketFor(user: string, peerId: string): string
  share(board: string, user: string): Promise<void>
  remove(board: string, user: string): Promise<void>
}

test('a board is shared with a user who has a thousand others, and taken away again, also from a device that is offline', async () => {
  const key = createKey()
  const settings = { cluster: 'shop', authority: authorityOf(key) }
  const [server, edge] = (await startCluster(2, () => ({
    ...settings,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'shop', peerId, role: 'operator' })
  }))) as [Peer, Peer]
  const boards = (
    await documented<{ boardsOf: (server: Peer, key: string) => Boards }>('shared-boards.js')
  ).boardsOf(server, key)
  for (let count = 0; count < 1000; count++)
    await boards.share(`${randomUUID()}-${randomUUID()}`, 'bob')
  await server.collection('board', { of: text() }).in('7').put('1', 'Buy milk')
  const bob = await startPeer({
    ...settings,
    durable: false,
    join: [addressOf(edge)],
    ticket: ({ peerId }) => boards.ticketFor('bob', peerId)
  })
  const cards = bob.collection('board', { of: text() }).in('7').live()
  const shows = (wanted: string): Promise<void> =>
    new Promise(resolve => {
      const look = (): void =>
        (cards.snapshot().error?.code ?? cards.snapshot().entries[0]?.value) === wanted
          ? resolve()
          : undefined
      onTestFinished(cards.subscribe(look))
      look()
    })
  await shows('ERR_FORBIDDEN')
  await boards.share('7', 'bob')
  await shows('Buy milk')
  await boards.remove('7', 'bob')
  await shows('ERR_FORBIDDEN')

  await boards.share('7', 'bob')
  await shows('Buy milk')
  bob.cutNetwork(true)
  await until(bob, () => bob.status().connections.length === 0)
  for (const edited of ['board:7/title', 'user:bob/name']) await bob.put(edited, null, 'offline')
  await boards.remove('7', 'bob')
  bob.cutNetwork(false)
  await shows('ERR_FORBIDDEN')
  for await (const { texts } of server.watch('user:bob/name')) if (texts.length > 0) break
  expect((await bob.outbox()).filter(({ state }) => state === 'refused')).toMatchObject([
    { item: 'board:7/title' }
  ])
  expect((await server.get('board:7/title')).texts).toEqual([])
})
