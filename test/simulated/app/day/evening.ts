/**
 * When the day has come to rest, Ann and Bob sit down at two further devices. The seed chooses
 * their stories, and each has exactly one right end.
 */
import { isSameData } from '../../../../src/store/support/same-data.ts'
import {
  counter,
  json,
  map,
  moveEntry,
  record,
  register,
  set,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { Device, type World } from './device.ts'
import type { DayCheck, Scene } from './scene.ts'
import type { Screen } from './screen.ts'

interface Evening {
  readonly scene: Scene
  readonly server: Peer
  readonly desks: readonly [Desk, Desk]
}

class Desk {
  readonly device: Device

  constructor(world: World, user: string) {
    this.device = new Device(world, `desk-of-${user}`, user, 1)
    this.device.logIn(user)
  }

  /** Runs in the page, as soon as that shows the app. */
  async do<Result>(act: (peer: Peer) => Promise<Result>): Promise<Result> {
    const { scene } = this.device.world
    const shown = (): Screen | undefined => this.device.pages[0]?.screen
    await scene.pass(60_000, () => shown() !== undefined)
    const screen = shown()
    if (screen === undefined) throw new Error(`${this.device.name} does not open.`)
    return scene.until(
      new Promise<Result>(resolve => screen.page.input(() => resolve(act(screen.session.peer))))
    )
  }

  async catchUp(): Promise<void> {
    this.device.setLink('up')
    await this.do(peer => peer.sent())
  }
}

function expectEnd(scene: Scene, word: DayCheck, story: string, is: unknown, right: unknown): void {
  scene.count(`evening: ${story}`)
  if (!isSameData(is, right))
    scene.found(word, `${story} ends with ${JSON.stringify(is)}, not ${JSON.stringify(right)}`)
}

/** Last week's list has milk. Offline, each user adds milk to this week's, or moves it there. */
async function counts({ scene, server, desks }: Evening): Promise<void> {
  const of = record({ title: text(), amount: counter() })
  const week = (peer: Peer, number: number) => peer.collection('drafts', { of }).in(`w${number}`)
  const milk = { title: 'Milk', amount: scene.pick([1, 1, 3]) }
  const ways = {
    put: (peer: Peer) => week(peer, 2).put('milk', milk),
    update: (peer: Peer) => week(peer, 2).update('milk', () => milk),
    'move in a batch': (peer: Peer) =>
      peer.batch(batch => {
        batch.put(week(peer, 2), 'milk', milk)
        batch.delete(week(peer, 1), 'milk')
      }),
    'move by two calls': async (peer: Peer) => {
      await week(peer, 2).put('milk', milk)
      await week(peer, 1).delete('milk')
    }
  }
  await scene.until(week(server, 1).put('milk', milk))
  for (const desk of desks) {
    await desk.do(peer => Promise.all([week(peer, 1).entries(), week(peer, 2).entries()]))
    desk.device.setLink('offline')
  }
  const chosen = desks.map(() => scene.pick(['put', ...Object.keys(ways)]) as keyof typeof ways)
  for (const [at, desk] of desks.entries()) await desk.do<unknown>(ways[chosen[at] ?? 'put'])
  for (const desk of desks) await desk.catchUp()
  const times = chosen.every(way => way.startsWith('move')) ? 1 : 2
  const { value } = await scene.until(week(server, 2).get('milk'))
  const story = chosen.toSorted().join(' and ')
  expectEnd(scene, 'MISCOUNTED', story, value?.amount, times * milk.amount)
}

/** Bob changes or deletes a trip while Ann's app is closed. At its start, the app notes her visit. */
async function start({ scene, server, desks: [ann] }: Evening): Promise<void> {
  type Trip = Readonly<{ hotel: string; visits: number }>
  const kind = scene.pick(['record', 'register', 'codec'] as const)
  const [isDeleted, visits] = [scene.oneIn(2), scene.pick([1, 2])]
  const of = {
    record: record({ hotel: text(), visits: counter() }),
    register: register<Trip>({ hotel: '', visits: 0 })
  }
  const trips = (peer: Peer) =>
    kind === 'codec'
      ? peer.collection('drafts', { codec: json<Trip>(), merge: 'last-write-wins' }).in('trips')
      : peer.collection('drafts', { of: of[kind] }).in('trips')
  const shown = (peer: Peer): Promise<void> =>
    new Promise(resolve => {
      trips(peer)
        .liveEntry('rome')
        .subscribe(({ value }) => value && resolve())
    })
  await scene.until(trips(server).update('rome', () => ({ hotel: 'Aurora', visits: 0 })))
  await ann.do(shown)
  await scene.pass(2000)
  ann.device.pages[0]?.close('close')
  if (isDeleted) await scene.until(trips(server).clear())
  else await scene.until(trips(server).update('rome', () => ({ hotel: 'Bellavista', visits: 0 })))
  ann.device.load(0)
  await ann.do(async peer => {
    await shown(peer)
    const visit = () => trips(peer).update('rome', old => old && { ...old, visits: old.visits + 1 })
    await Promise.all(Array.from({ length: visits }, visit))
  })
  await ann.catchUp()
  const { value } = await scene.until(trips(server).get('rome'))
  const story = `a start with a ${kind} that was ${isDeleted ? 'deleted' : 'changed'}`
  expectEnd(scene, 'UNDONE', story, value, isDeleted ? undefined : { hotel: 'Bellavista', visits })
}

/** Bob's page is of version 1. It moves a card of version 2, or deletes it and puts it back. */
async function versions({ scene, server, desks: [, bob] }: Evening): Promise<void> {
  const first = { of: record({ title: text() }) }
  const second = {
    of: record({ title: text(), due: text(), tags: set(), votes: map(counter()) }),
    version: 2
  }
  const card = { title: 'Taxes', due: '31 May', tags: ['home'], votes: { ann: 2 } }
  const hers = server.collection('drafts', {
    ...second,
    upgrade: old => ({ ...old, due: 'some day' })
  })
  const way = scene.pick(['put and delete', 'delete and put', 'batch', 'undo'] as const)
  const target = way === 'undo' ? 'backlog' : 'doing'
  await scene.until(hers.in('backlog').put('taxes', card))
  const his = (peer: Peer) => peer.collection('drafts', first)
  const { value } = await bob.do(peer => his(peer).in('backlog').get('taxes'))
  if (value === undefined) throw new Error('Bob does not see the card.')
  if (scene.oneIn(2)) bob.device.setLink('offline')
  await bob.do(async peer => {
    const [from, to] = [his(peer).in('backlog'), his(peer).in(target)]
    if (way === 'batch')
      return void (await peer.batch(batch => {
        batch.put(to, 'taxes', value)
        batch.delete(from, 'taxes')
      }))
    if (way !== 'put and delete') await from.delete('taxes')
    await to.put('taxes', value)
    if (way === 'put and delete') await from.delete('taxes')
  })
  await bob.catchUp()
  const moved = await scene.until(hers.in(target).get('taxes'))
  expectEnd(scene, 'DROPPED', `an old page's ${way}`, moved.value, card)
}

/** Ann and Bob both close a job, which adds an hour. Their pages do not know its invoice. */
async function moves({ scene, server, desks }: Evening): Promise<void> {
  const known = { status: text(), hours: counter() }
  const whole = server.collection('drafts', { of: record({ ...known, invoice: text() }) })
  const jobs = (peer: Peer, group: string) =>
    peer.collection('drafts', { of: record(known) }).in(group)
  const newId = scene.pick(['boiler', 'job 1'])
  await scene.until(whole.in('open').put('boiler', { status: 'open', hours: 8, invoice: 'R-1' }))
  for (const desk of desks) {
    await desk.do(peer => jobs(peer, 'open').entries())
    if (!scene.oneIn(3)) desk.device.setLink('offline')
  }
  for (const desk of desks) {
    const isRestoredFirst = scene.oneIn(2)
    await desk.do(async peer => {
      const [open, trash] = [jobs(peer, 'open'), jobs(peer, 'trash')]
      if (isRestoredFirst && (await moveEntry(open, 'boiler', { to: trash })).isMoved)
        await moveEntry(trash, 'boiler', { to: open })
      await moveEntry(open, 'boiler', {
        to: jobs(peer, 'closed'),
        newId,
        change: ({ hours }) => ({ status: 'closed', hours: hours + 1 })
      })
    })
  }
  for (const desk of desks) await desk.catchUp()
  const { value } = await scene.until(whole.in('closed').get(newId))
  const left = await scene.until(
    Promise.all(['open', 'trash'].map(group => whole.in(group).keys()))
  )
  expectEnd(scene, 'MISCOUNTED', 'a move by both', [value?.hours, left.flat()], [9, []])
  expectEnd(scene, 'DROPPED', 'a move by both', value?.invoice, 'R-1')
}

export async function spendEvening(world: World, server: Peer): Promise<void> {
  if (world.scene.hasHooks) return
  const { scene, devices } = world
  scene.note('', 'the evening begins')
  for (const page of devices.flatMap(({ pages }) => pages)) page.close('close')
  const desks = [new Desk(world, 'ann'), new Desk(world, 'bob')] as const
  for (const story of [counts, start, versions, moves]) await story({ scene, server, desks })
}
