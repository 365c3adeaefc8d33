/** Whatever a relay does to a mailbox, no device loses anything, and none takes forged data. */
import { expect, test } from 'vitest'
import type { MailboxPort } from '../../../../src/dynamo/ports/mailbox.ts'
import { segmentName, segmentNumberOf } from '../../../../src/relay-formats/listing.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, ids, numbered, remove, state } from './calls.ts'

const cut = (): Promise<never> => Promise.reject(new Error('The link is cut.'))

test('the relay stores no key and no value in the clear', async () => {
  const { group, relay, ada } = mailboxGroup()
  // A value of this size is not compressed, so only the encryption hides it.
  await group.visit([ada], peer => peer.put('surprise', null, 'party'.repeat(120_000)))
  const disk = Buffer.concat([...relay.snapshot().values()])
  expect(disk.length).toBeGreaterThan(600_000)
  expect(['surprise', 'party'].filter(word => disk.includes(word))).toEqual([])
})

test.each(['has lost its disk', 'has gone back in time'])(
  'any member refills a relay that %s',
  async fault => {
    const { group, relay, ada, ben, cy } = mailboxGroup()
    await group.visit([ada], add(['map', 'tent']))
    const earlier = relay.snapshot()
    await group.visit([ada], remove(['map']))
    await group.visit([ada], add(['rope']))
    await group.meet(ben)
    relay.restart(fault === 'has lost its disk' ? new Map() : earlier)
    expect(await group.visit([ben], ids)).toEqual(['rope', 'tent'])
    expect(await group.visit([cy], ids)).toEqual(['rope', 'tent'])
  }
)

test('an edit is no longer called shared once its relay is seen to have lost it', async () => {
  const { group, relay, link, ada } = mailboxGroup()
  await group.visit([ada], add(['tea']))
  relay.restart(new Map())
  link.tamper = () => ({ append: cut })
  expect(await group.visit([ada], state)).toMatchObject({ isInMailbox: false, isShared: false })
})

test('an edit is not said to be in the mailbox of a new relay that has refused it', async () => {
  const urls = ['https://old.example', 'https://new.example']
  const { group, options, link, ada } = mailboxGroup(urls)
  options.relays = urls.slice(0, 1)
  await group.visit([ada], add(['tea']))
  options.relays = urls.slice(1)
  link.tamper = () => ({ append: cut })
  expect(await group.visit([ada], state)).toMatchObject({ isInMailbox: false, isShared: false })
})

test('an edit that waits at one relay reaches the other', async () => {
  const { group, relays, ada, ben, cy } = mailboxGroup(['https://a.example', 'https://b.example'])
  const setAway = (away?: number) => relays.forEach((relay, at) => (relay.isAway = at === away))
  setAway(1)
  await group.visit([ada], add(['tea']))
  setAway()
  await group.meet(ben)
  setAway(0)
  expect(await group.visit([cy], ids)).toEqual(['tea'])
})

const flipped = (bytes: Uint8Array | undefined, at: number) =>
  bytes?.map((byte, index) => (index === bytes.length + at ? byte ^ 1 : byte))

const lies: Record<string, (port: MailboxPort) => Partial<MailboxPort>> = {
  'leaves out a segment': port => ({ list: async known => (await port.list(known))?.slice(1) }),
  'reorders them': port => ({ list: async known => (await port.list(known))?.toReversed() }),
  'lists nonsense': () => ({ list: async () => ['../secrets'] }),
  'changes a byte': port => ({ read: async name => flipped(await port.read(name), -70) }),
  'has none of what it lists': () => ({ read: async () => undefined }),
  'serves a head without a valid signature': port => {
    let head: Uint8Array | undefined
    return {
      list: async known => {
        const names = (await port.list(known)) ?? []
        const last = names.at(-1) as string
        head = flipped(await port.read(last), -10)
        return [...names.slice(0, -1), segmentName(segmentNumberOf(last), head as Uint8Array)]
      },
      read: async name => (await port.read(name)) ?? head
    }
  }
}

test.each(Object.entries(lies))('nothing is taken from a relay that %s', async (_name, lie) => {
  const { group, relay, link, ada, ben } = mailboxGroup()
  await group.visit([ada], add(['map']))
  await group.visit([ada], add(['tent']))
  link.tamper = lie
  expect(await group.visit([ben], state, 30_000)).toMatchObject({ mailbox: 'away' })
  expect(relay.requests.get('list')).toBeLessThan(20)
  expect(await group.visit([ben], ids)).toEqual([])
})

test('an append whose answer is lost is not repeated', async () => {
  const { group, relay, link, ada } = mailboxGroup()
  link.tamper = port => ({ append: segment => port.append(segment).then(cut) })
  await group.visit([ada], add(['tea']))
  expect(await group.visit([ada], state)).toMatchObject({ isInMailbox: true })
  expect(relay.requests.get('append')).toBe(1)
})

test.each(['append', 'read'] as const)(
  'moved entries are never missing, although each visit is cut after a few of its %ss',
  async kind => {
    const { group, relay, link, ada, ben } = mailboxGroup()
    const [before, after] = [numbered('a', 10), numbered('z', 10)]
    await group.visit([ada], add(before))
    await group.meet(ben)
    relay.isAway = true
    await group.visit([ada], add(after, 30_000))
    await group.visit([ada], remove(before))
    relay.isAway = false
    link.tamper = port => {
      let left = kind === 'append' ? 1 : 2
      return { [kind]: (input: never) => (left-- > 0 ? port[kind](input) : cut()) }
    }
    const counts: number[] = []
    for (let visit = 0; visit < 5; visit++) {
      await group.meet(ada)
      counts.push((await group.visit([ben], ids)).length)
    }
    expect([Math.min(...counts), counts[0] === 10]).toEqual([10, false])
    expect(await group.visit([ben], ids)).toEqual(after)
  }
)

test('a newcomer calls no list whole while the mailbox is half filled', async () => {
  const { group, relay, link, ada, ben } = mailboxGroup()
  relay.isAway = true
  await group.visit([ada], add(numbered('item', 10), 30_000))
  relay.isAway = false
  let appends = 0
  link.tamper = port => ({ append: segment => (appends++ === 0 ? port.append(segment) : cut()) })
  await group.meet(ada)
  link.tamper = port => port
  await group.visit([ben], add(['of Ben']))
  expect(await group.visit([ben], state)).toMatchObject({ firstSync: 'partial' })
  expect((await group.visit([ben], peer => peer.range('items'))).isWhole).toBe(false)
  await group.meet(ada)
  expect(await group.visit([ben], state)).toMatchObject({ firstSync: 'complete' })
})
