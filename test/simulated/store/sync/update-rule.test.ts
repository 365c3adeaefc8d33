/**
 * The rule of `update` ("When an edit is shown" in the manual), as one table of stories. In each, Ada
 * edits a trip that Ben may have changed. Unless the story names another moment, she has just opened
 * the app, which shows yesterday's copy while her device is connecting.
 */
import { describe, expect, test } from 'vitest'
import {
  counter,
  encrypted,
  json,
  map,
  number,
  record,
  register,
  text,
  type Peer,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { ada as server, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

const trip = record({ hotel: text(), price: number(), visits: counter(), stops: map(text()) })
type Trip = ValueOf<typeof trip>
type Change = (old: Trip | undefined) => Trip | undefined

const rome: Trip = { hotel: 'Aurora', price: 80, visits: 0, stops: { forum: 'Monday' } }
const keys = [{ id: 'key', key: new Uint8Array(32).fill(7) }]
const merge = 'last-write-wins'
const collections = {
  record: (peer: Peer) => peer.collection('trips', { of: trip }),
  'encrypted record': (peer: Peer) => peer.collection('trips', { of: encrypted(trip, keys) }),
  register: (peer: Peer) =>
    peer.collection('trips', { of: register<Trip>({ ...rome, hotel: '' }) }),
  codec: (peer: Peer) => peer.collection('trips', { codec: json<Trip>(), merge }),
  'encrypted codec': (peer: Peer) =>
    peer.collection('trips', { codec: encrypted(json<Trip>(), keys), merge })
}
type Kind = keyof typeof collections
const byField: readonly Kind[] = ['record', 'encrypted record']
const asWhole: readonly Kind[] = ['register', 'codec', 'encrypted codec']
const all = [...byField, ...asWhole]

interface Page {
  readonly update: (change: Change) => void
  readonly shown: () => Trip | undefined
}

function type({ update, shown }: Page): void {
  for (const letter of ' Inn') {
    const hotel = `${shown()?.hotel}${letter}`
    update(old => old && { ...old, hotel })
  }
}

function saveForm({ update }: Page): void {
  let form = { hotel: 'Corso', price: 95 }
  update(old => old && { ...old, ...form })
  form = { hotel: '', price: 0 }
}

function visit({ update }: Page): void {
  update(old => old && { ...old, visits: old.visits + 1 })
}

function moveStop({ update }: Page): void {
  update(old => (old && 'forum' in old.stops ? { ...old, stops: { forum: 'Friday' } } : undefined))
}

type Moment = 'connecting' | 'reconnecting' | 'online' | 'offline' | 'not shown'
type Fields = Partial<Trip> | 'deleted'
type Story = [
  title: string,
  kinds: readonly Kind[],
  byBen: Fields | undefined,
  byAda: (page: Page) => void,
  end: Fields,
  runs: number,
  moment?: Moment
]

const bens = { hotel: 'Bellavista', price: 70 }
const [typed, saved] = [{ hotel: 'Aurora Inn' }, { hotel: 'Corso', price: 95 }]
const stories: Story[] = [
  ['typing loses no letter', all, undefined, type, typed, 1],
  ['typing keeps his other field', byField, { price: 70 }, type, { ...typed, price: 70 }, 1],
  ['typing keeps his other field', asWhole, { price: 70 }, type, { ...typed, price: 70 }, 2],
  ['typing wins over his earlier text', byField, bens, type, { ...bens, ...typed }, 1],
  ['typing wins over his earlier text', asWhole, bens, type, { ...bens, ...typed }, 2],
  ['a form that is cleared after the call is saved', all, undefined, saveForm, saved, 1],
  ['such a form wins over his earlier values', byField, bens, saveForm, saved, 1],
  ['opening the app undoes nothing', byField, bens, visit, { ...bens, visits: 1 }, 1],
  ['opening the app undoes nothing', asWhole, bens, visit, { ...bens, visits: 1 }, 2],
  ['both counts count', byField, { visits: 5 }, visit, { visits: 6 }, 1],
  ['both counts count', asWhole, { visits: 5 }, visit, { visits: 6 }, 2],
  ['a deleted entry stays deleted', all, 'deleted', visit, 'deleted', 2],
  ['a removed key stays removed', all, { stops: {} }, moveStop, { stops: {} }, 2],
  ['typing goes on through a reconnect', all, undefined, type, typed, 1, 'reconnecting'],
  ['a reconnect undoes nothing', byField, bens, visit, { ...bens, visits: 1 }, 1, 'reconnecting'],
  ['a reconnect undoes nothing', asWhole, bens, visit, { ...bens, visits: 1 }, 2, 'reconnecting'],
  ['online, a form is read once', all, bens, saveForm, saved, 1, 'online'],
  ['offline, a form is read once', all, bens, saveForm, saved, 1, 'offline'],
  ['offline, an edit wins over a delete', all, 'deleted', visit, { visits: 1 }, 1, 'offline'],
  [
    'an entry that is not shown is read first',
    all,
    bens,
    visit,
    { ...bens, visits: 1 },
    1,
    'not shown'
  ],
  ['such an entry stays deleted', all, 'deleted', visit, 'deleted', 1, 'not shown']
]

async function arrange(kind: Kind, byBen: Fields | undefined, moment: Moment) {
  const trips = collections[kind]
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, 1)
  cluster.network.lines.set(tab, { bytesPerMs: 10_000, distanceMs: 150 })
  const editAsBen = async (): Promise<void> => {
    if (byBen === 'deleted') await cluster.ask(server, peer => trips(peer).clear())
    else if (byBen !== undefined)
      await cluster.ask(server, peer => trips(peer).update('rome', () => ({ ...rome, ...byBen })))
  }
  await cluster.ask(tab, peer => trips(peer).update('rome', () => rome))
  const isStart = moment === 'connecting' || moment === 'not shown'
  if (isStart) {
    await cluster.stop(tab)
    await editAsBen()
    await cluster.restart(tab)
  }
  const hers = await cluster.ask(tab, async peer => trips(peer))
  const entry = hers.liveEntry('rome')
  const page = { cluster, tab, hers, entry }
  if (moment === 'not shown') return page
  entry.subscribe(() => undefined)
  await cluster.runUntil(() => entry.snapshot().isKnown)
  if (!isStart) {
    await cluster.run(3000)
    // An edit of a moment ago does not make her copy current.
    await cluster.ask(tab, () => hers.update('rome', () => rome))
    if (moment === 'offline') await cutOff(cluster, tab)
    if (moment === 'reconnecting') {
      cluster.network.isolate(tab)
      await cluster.runUntil(() => entry.snapshot().from === 'kept')
    }
    await editAsBen()
  }
  if (moment === 'reconnecting') {
    cluster.network.reconnect(tab)
    await cluster.runUntil(() => cluster.network.isConnected(tab, server))
    // The answer to her first read is still on its way.
    await cluster.run(100)
  }
  expect(entry.snapshot()).toMatchObject({
    value: rome,
    from: moment === 'online' ? 'owners' : 'kept'
  })
  return page
}

describe.each(stories)('%s', (...[, kinds, byBen, byAda, end, runs, moment = 'connecting']) => {
  test.each(kinds)('in a collection of the kind "%s"', async kind => {
    const { cluster, tab, hers, entry } = await arrange(kind, byBen, moment)
    const shown = (): Trip | undefined => entry.snapshot().value
    const runsOfEach: Promise<number>[] = []
    const update = (change: Change): void => {
      const before = shown()
      const given: (Trip | undefined)[] = []
      const updating = hers.update('rome', old => {
        given.push(old)
        return change(old)
      })
      runsOfEach.push(updating.then(() => given.length))
      expect([given, shown()]).toEqual(
        moment === 'not shown' ? [[], undefined] : [[before], change(before)]
      )
    }
    byAda({ update, shown })
    expect(new Set(await cluster.ask(tab, () => Promise.all(runsOfEach)))).toEqual(new Set([runs]))
    entry.subscribe(() => undefined)
    cluster.heal()
    await cluster.run(moment === 'offline' ? 60_000 : 5000)
    const { value } = await cluster.ask(server, peer => collections[kind](peer).get('rome'))
    expect(value).toEqual(end === 'deleted' ? undefined : { ...rome, ...end })
    expect(shown()).toEqual(value)
  })
})
