/** What a history leaves in the group's mailbox, as a viewer with a modified page reads it. */
import { expect, test } from 'vitest'
import { toBase64Url } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { portableCipher } from '../../../../src/store/mailbox/format/cipher.ts'
import { mailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { SegmentReader } from '../../../../src/store/mailbox/member/segment-reader.ts'
import { readSnapshot } from '../../../../src/store/mailbox/member/snapshot.ts'
import { listingDigest, segmentBytesOf } from '../../../../src/relay-formats/listing.ts'
import { family, milk } from './family.ts'

const dayMs = 86_400_000
const random = prng('titles')
/** An entry that does not compress away. */
const noisy = (bytes: number, start = '') => ({
  ...milk,
  title: start + toBase64Url(Uint8Array.from({ length: bytes }, () => random.below(256)))
})
const stateOf = (peer: Peer) => peer.group().snapshot()
const isSynced = (peer: Peer) => stateOf(peer).mailbox === 'synced' && stateOf(peer).isInMailbox

async function familyWithMailbox(options?: Parameters<typeof family>[0]) {
  const all = await family(options)
  const { invite, relay, ada, run, pass } = all
  const keys = mailboxKeys(invite.secret, invite.cluster)
  const listing = async () => (await run(relay.mailbox(keys.id).list(listingDigest([])))) ?? []
  const source = {
    clock: ada.app.host.environment,
    cipher: portableCipher(keys),
    isSigned: () => true,
    fetch: (name: string) => relay.mailbox(keys.id).read(name)
  }
  /** The entries of all segments, also the shadowed ones. */
  async function mailboxText(): Promise<string> {
    const names = await listing()
    const reader = new SegmentReader(source, names, bytes => Buffer.from(bytes).toString())
    const segments = await run(Promise.all(names.map(name => reader.read(name))))
    return segments.flatMap(({ entries }) => entries).join()
  }
  /** Each edit has a segment of its own. */
  const slowly = async (edit: Promise<unknown>): Promise<void> => run(edit).then(() => pass(500))
  return { ...all, source, listing, mailboxText, slowly }
}

/** The PIN is in records and in earlier values, in segments that no compaction would choose. */
async function withPastPin() {
  const all = await familyWithMailbox()
  const { ada, online, slowly, leave, mailboxText } = all
  const { peer, items, plain } = await online(ada)
  for (const list of [plain, items])
    await slowly(
      peer.batch(batch => {
        batch.put(list, 'bank', noisy(4, 'PIN 4711 '))
        for (let at = 0; at < 3; at++) batch.put(plain, noisy(4).title, noisy(20_000))
      })
    )
  await slowly(items.put('bank', noisy(100_000, 'PIN 4711 ')))
  await slowly(items.put('bank', { ...milk, title: 'Ask Ada' }))
  await leave(ada)
  expect(await mailboxText()).toContain('PIN 4711')
  return all
}

test('an erasure made offline takes the records and earlier values out of the mailbox', async () => {
  const { ada, ben, run, offline, online, gather, mailboxText } = await withPastPin()
  await run((await offline(ada)).past.erase('bank'))
  await gather(ada)
  expect((await mailboxText()).includes('PIN 4711')).toBe(false)
  const { items } = await online(ben)
  expect((await run(items.get('bank'))).value?.title).toBe('Ask Ada')
  expect((await run(items.entries())).entries).toHaveLength(7)
})

test.for([1, 2, 3])('an erasure goes on after a crash at its append number %i', async appends => {
  const { ada, relay, run, offline, until, gather, mailboxText } = await withPastPin()
  const { past, peer } = await offline(ada)
  await run(past.erase('bank'))
  let stored = 0
  relay.onStored = async () => void (stored += 1)
  relay.isAway = false
  expect(await until(() => stored >= appends || isSynced(peer) === true)).toBe(true)
  await gather(ada)
  expect((await mailboxText()).includes('PIN 4711')).toBe(false)
})

test('records that expire cause no rewrite of the mailbox', async () => {
  const { world, relay, ada, ben, online, leave, slowly, mailboxText } = await familyWithMailbox({
    keepMs: dayMs
  })
  const { peer, items, plain } = await online(ada)
  await slowly(
    peer.batch(batch => {
      batch.put(plain, 'tea', milk)
      for (let at = 0; at < 3; at++) batch.put(plain, `photo ${at}`, noisy(20_000))
    })
  )
  await slowly(plain.delete('tea'))
  await slowly(items.put('milk', milk))
  await world.closeAll(2 * dayMs)
  relay.uploadedBytes = 0
  for (const device of [ben, ada, ben, ada]) await leave(device)
  await slowly((await online(ben)).plain.put('bread', milk))
  await leave(ben)
  await leave(ada)
  expect((await mailboxText()).split('dynamesh.history.2.entry').length).toBeGreaterThan(2)
  expect(relay.uploadedBytes).toBeLessThan(10_000)
})

const fillings = [
  { records: 'many small', entries: 12, bytes: 8 },
  { records: 'a few large', entries: 1, bytes: 30_000 }
] as const

test.for(fillings.flatMap(each => ['erase', 'emptyBin'].map(call => ({ ...each, call }))))(
  '$call makes room in a mailbox that $records records have filled',
  async ({ entries, bytes, call }) => {
    const { relay, ada, ben, run, online, until, leave, slowly, mailboxText } =
      await familyWithMailbox()
    relay.limits = { mailboxBytesMax: bytes > 1000 ? 400_000 : 50_000 }
    relay.restart()
    const { peer, items, past } = await online(ada)
    const ids = Array.from({ length: entries }, (_, at) => `note ${at}`)
    while (stateOf(peer).mailbox !== 'full')
      await slowly(Promise.all(ids.map(id => items.put(id, noisy(bytes, 'PIN 4711 ')))))
    if (call === 'emptyBin') await run(items.clear().then(() => past.emptyBin()))
    else for (const id of ids) await run(items.put(id, milk).then(() => past.erase(id)))
    expect(await until(() => isSynced(peer) === true)).toBe(true)
    expect((await mailboxText()).includes('PIN 4711')).toBe(false)
    await slowly(items.put('new', noisy(bytes > 1000 ? 100_000 : 3000)))
    expect(await until(() => isSynced(peer) === true)).toBe(true)
    await leave(ada)
    const lines = await run((await online(ben)).past.lines())
    expect(lines.map(({ entry }) => entry)).toEqual(['new'])
  }
)

test('an erasure gets through while a value waits that will never fit', async () => {
  const { relay, ada, run, online, pass, slowly, mailboxText } = await withPastPin()
  relay.limits = { mailboxBytesMax: 400_000 }
  relay.restart()
  const { peer, plain, past } = await online(ada)
  await slowly(plain.put('film', noisy(500_000)))
  await run(past.erase('bank'))
  await pass(5000)
  expect(stateOf(peer).mailbox).toBe('full')
  expect((await mailboxText()).includes('PIN 4711')).toBe(false)
})

test.for(['one by one', 'in a batch'])('a first visit skips a history made %s', async how => {
  const { ada, ben, run, online, leave, slowly, source, listing } = await familyWithMailbox()
  const { peer, items } = await online(ada)
  const titles = Array.from({ length: 40 }, () => noisy(3000))
  if (how === 'one by one') for (const title of titles) await slowly(items.put('diary', title))
  else {
    await slowly(
      peer.batch(batch => titles.forEach((title, at) => batch.put(items, `${at}`, title)))
    )
    await slowly(items.clear())
  }
  await slowly(items.put('milk', milk))
  await leave(ada)
  const names = await listing()
  const fetched: string[] = []
  const fetch = (name: string) => (fetched.push(name), source.fetch(name))
  const snapshot = await run(readSnapshot({ ...source, fetch }, names))
  const bytesOf = (some: readonly string[]) =>
    some.reduce((sum, name) => sum + segmentBytesOf(name), 0)
  expect(bytesOf(fetched)).toBeLessThan(bytesOf(names) / 2)
  const keys = [...(snapshot?.records.keys() ?? [])]
  expect(keys.filter(key => key.includes('items'))).toHaveLength(how === 'one by one' ? 2 : 41)
  const lines = await run((await online(ben)).past.lines())
  expect(lines).toHaveLength(how === 'one by one' ? 41 : 81)
})
