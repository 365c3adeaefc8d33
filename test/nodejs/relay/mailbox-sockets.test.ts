/** The sockets of mailboxes at a real relay, on loopback. */
import { expect, onTestFinished, test } from 'vitest'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { RelayMailboxOptions, RelayOptions } from '../../../src/entry/relay.ts'
import { listingDigest } from '../../../src/relay-formats/listing.ts'
import { MailboxClient } from '../../../src/store/mailbox/member/mailbox-client.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { mailboxSocket, portOf, sampleOf, testRelay } from '../../setup/relay/relay-fixtures.ts'
import { tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

async function site(mailboxes: Partial<RelayMailboxOptions> = {}, options: RelayOptions = {}) {
  const storage = await temporaryFolder()
  const relay = await testRelay({ ...options, mailboxes: { storage, ...mailboxes } })
  const ada = new MailboxWriter()
  const connect = (headers = {}) => mailboxSocket(`${relay.url}/mailboxes/${ada.id}`, headers)
  return { relay, ada, connect, mailbox: httpMailbox(relay.url, ada.id, virtualClock()) }
}

test('a relay stops while a socket is open', async () => {
  const { relay, connect } = await site()
  const { next } = await connect()
  await relay.stop()
  expect(await next()).toBe('closed')
})

test('the hook decides on each append and on each push', async () => {
  let allowed = ['read']
  const { ada, mailbox, connect } = await site({ admit: ({ action }) => allowed.includes(action) })
  const [writer, reader] = [await connect(), await connect()]
  writer.send({ type: 'append', id: 1, segment: toBase64Url(ada.segment()) })
  expect(await writer.next()).toBe('closed')
  allowed = ['create']
  expect(await ada.append(mailbox)).toEqual({ status: 'stored' })
  expect([await reader.next(), (await connect()).first]).toEqual(['closed', 'closed'])
})

test('a foreign origin, a socket too many and a malformed frame are refused', async () => {
  const { relay, connect } = await site(
    {},
    { origins: ['https://a.example'], limits: { addressConnectionsMax: 1 } }
  )
  expect((await connect({ origin: 'https://b.example' })).first).toBe('closed')
  const { send, next } = await connect()
  expect((await connect()).first).toBe('closed')
  send({ type: 'read', id: 1, name: 'nonsense' })
  expect(await next()).toBe('closed')
  for (const reason of ['origin', 'busy', 'malformed'])
    expect(sampleOf(relay, `mailbox_refusals_total{reason="${reason}"}`)).toBe(1)
})

test("a member's socket does not take the place of a viewer's long poll", async () => {
  const { ada, mailbox, connect } = await site({}, { limits: { addressConnectionsMax: 1 } })
  await ada.append(mailbox)
  await connect()
  const { signal } = new AbortController()
  await expect(mailbox.wait(listingDigest([]), signal)).resolves.toBeUndefined()
})

test("a roster's socket counts as a long poll, and leaves a member her socket", async () => {
  const { relay, ada, connect } = await site({}, { limits: { addressConnectionsMax: 1 } })
  const wait = () => mailboxSocket(`${relay.url}/mailboxes/${ada.id}?wait`)
  const firstFrames = [await wait(), await wait(), await connect()].map(({ first }) => first)
  expect(firstFrames).toMatchObject([{ type: 'hello' }, 'closed', { type: 'hello' }])
})

test('an append takes a new socket when the old one and all of HTTP have fallen silent', async () => {
  const { relay, ada, mailbox } = await site()
  let isHttpDead = false
  const proxy = await tcpProxy(portOf(relay), (near, far) =>
    near.once('data', (head: Buffer) => {
      if (isHttpDead && !/upgrade: websocket/i.test(head.toString())) return
      far.write(head)
      near.pipe(far).pipe(near)
    })
  )
  onTestFinished(proxy.close)
  const [clock, { signal }] = [virtualClock(), new AbortController()]
  const remote = httpMailbox(`http://127.0.0.1:${proxy.port}`, ada.id, virtualClock())
  const client = new MailboxClient({
    id: ada.id,
    clock,
    remote,
    handover: undefined,
    signal: () => signal,
    isHidden: () => false
  })
  await client.list([])
  await clock.advance(1)
  await until(() => client.hasSocket)
  isHttpDead = true
  proxy.silence()
  const segment = ada.segment()
  const appended = client.append(ada.proposed[0] as string, segment)
  for (let step = 0; step < 8; step++) await clock.advance(500)
  expect(await appended).toEqual({ status: 'stored' })
  expect(await mailbox.list('')).toEqual(ada.proposed)
})
