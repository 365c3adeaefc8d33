/**
 * An update that changes nothing may still store an upgrade, or move an entry to a new key. That
 * must undo nobody's work.
 */
import { expect, test } from 'vitest'
import {
  counter,
  encrypted,
  number,
  record,
  type Collection,
  type DataTypeCollection,
  type Peer
} from '../../../../src/entry/public.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

const keyOf = (id: string) => ({ id, key: new Uint8Array(32).fill(id.length) })
const amounts = record({ amount: number() })
const counts = record({ amount: number(), count: counter() })

interface Kind {
  readonly kind: string
  readonly before: (peer: Peer) => DataTypeCollection<{ amount: number }>
  readonly after: (peer: Peer) => Pick<Collection<object>, 'keys' | 'entries' | 'live'> & Tidied
  readonly edited: object
}

interface Tidied {
  update(id: string, change: <Value>(value: Value) => Value): Promise<unknown>
}

const kinds: readonly Kind[] = [
  {
    kind: 'an upgrade',
    before: peer => peer.collection('items', { of: amounts }),
    after: peer =>
      peer.collection('items', {
        of: counts,
        version: 2,
        upgrade: item => ({ ...item, count: item.amount })
      }),
    edited: { amount: 25, count: 25 }
  },
  {
    kind: 'a new key',
    before: peer => peer.collection('items', { of: encrypted(amounts, [keyOf('old')]) }),
    after: peer =>
      peer.collection('items', { of: encrypted(amounts, [keyOf('newer'), keyOf('old')]) }),
    edited: { amount: 25 }
  }
]
const cases = kinds.flatMap(kind => [true, false].map(isShown => ({ ...kind, isShown })))

test.each(cases)(
  '$kind is stored only from a current copy (shown: $isShown)',
  async ({ before, after, edited, isShown }) => {
    const cluster = await clusterOf(1)
    const tab = await addTab(cluster, 1)
    const tidy = () =>
      cluster.ask(tab, async peer =>
        Promise.all((await after(peer).keys()).map(id => after(peer).update(id, same => same)))
      )
    const stored = () =>
      cluster.ask(ada, async peer =>
        (await peer.get(['items', 'edited'])).siblings.map(({ dot }) => dot)
      )
    await cluster.ask(ada, peer =>
      Promise.all(['edited', 'deleted'].map(id => before(peer).put(id, { amount: 10 })))
    )
    await cluster.ask(tab, async peer => [
      await after(peer).entries(),
      isShown &&
        after(peer)
          .live()
          .subscribe(() => undefined)
    ])
    await cutOff(cluster, tab)
    await cluster.ask(ada, async peer => [
      await before(peer).put('edited', { amount: 25 }),
      await before(peer).delete('deleted')
    ])
    const dots = await stored()
    expect(await tidy()).toHaveLength(2)
    cluster.heal()
    await cluster.run(60_000)
    expect(await cluster.ask(ada, async peer => (await after(peer).entries()).entries)).toEqual([
      { id: 'edited', value: edited }
    ])
    expect(await stored()).toEqual(dots)
    await tidy()
    expect(await stored()).not.toEqual(dots)
  }
)
