/**
 * One random run of an app with rules. Two back ends serve actions, call `agree` and derive lists,
 * while the simulator's faults hit them, the servers and the devices. `decide` throws dice, so two
 * attempts at one action disagree unless something makes them agree.
 *
 * Every fourth run is calm. It has no faults, but slow mails, deploys, restarts and restores.
 */
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import type { BackEnd } from '../../../../src/app/actions/back-end.ts'
import { defineAction, refuse, type Applying } from '../../../../src/app/actions/definition.ts'
import { operateActions } from '../../../../src/app/actions/operator.ts'
import { actionsIn, anyJson, type StoredAnswer } from '../../../../src/app/actions/stored.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { agreeIn } from '../../../../src/app/agree/agree.ts'
import { Deriver } from '../../../../src/app/derive/deriver.ts'
import { viewOf } from '../../../../src/app/derive/view.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { tombstoneGraceMsDefault } from '../../../../src/dynamo/core/limits.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { counter, record, register, text, type Peer } from '../../../../src/entry/public.ts'
import { faultKinds, type FaultKind } from '../../../../src/simulation/faults/fault-kinds.ts'
import { FaultSchedule } from '../../../../src/simulation/faults/fault-schedule.ts'
import { hasDiskFailed } from '../../../stories/devices/failed-disks.ts'
import { Faults } from '../../../../src/simulation/faults/faults.ts'
import {
  answersList,
  begunList,
  claimKey,
  decisionKey,
  inboxScopeOf,
  inboxList,
  senderOf,
  stuckList
} from '../../../../src/app/keys/action-keys.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { RunCounts } from './run-counts.ts'
import { Seat } from './seat.ts'
import { Stage, type Process } from './stage.ts'
import { ThinnedKeys, type Key } from './thinned-keys.ts'

/** The names under which the counts have the seeds that needed an excuse. */
export const excuses = {
  thinned: 'a write that one owner had missed was lost with a disk',
  unstored: "a device's disk had failed, and its page was then reloaded",
  misdated: "a device's clock had jumped, and an owner then lacked what it showed"
} as const
const users = ['ann', 'bob', 'eve']
const steps = 60
const strict = { r: 2, sloppy: false } as const
const grants = [
  { prefix: 'counts', read: true },
  { prefix: 'cards', read: true, write: true }
]

const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })
const totalsOf = (peer: Peer) => peer.collection('totals', { of: counter() })
const boardsOf = (peer: Peer) => peer.collection('boards', { of: register<readonly string[]>([]) })
const cardsOf = (peer: Peer) =>
  peer.collection('cards', { of: record({ title: text(), owner: text() }) })
/** One title in ten is too long for a row. */
const rowSchema = z.string().max('title 999'.length)
const mineOf = (peer: Peer) => peer.collection('mine', { of: text(), schema: rowSchema })

/** An action, and all that was seen of it. */
interface Sent {
  /** Names the action in its input, and is the id of its entry in `counts`. */
  readonly token: string
  readonly device: Device
  /** What it claims. */
  readonly thing: string | undefined
  id: string | undefined
  isStored: boolean
  /** Each plan that a back end has begun to apply, as JSON. */
  readonly plans: Set<string>
  readonly mailKeys: Set<string>
  /** What its page was told: `accepted`, or the reason. */
  readonly told: Set<string>
}

interface Plan {
  readonly token: string
  readonly amount: number
  readonly user: string
  /** How many actions of the user were complete when it was decided. */
  readonly earlier: number
}

interface Device {
  readonly user: string
  /** True for a changed page, which withdraws, renames and repeats its actions. */
  readonly isChanged: boolean
  name: PeerId
  actions: Actions | undefined
}

export interface Outcome {
  readonly problems: readonly string[]
  readonly counts: Readonly<Record<string, number>>
}

export interface RulesOptions {
  /** The kinds of faults that may happen. @default drawn from the seed */
  readonly faults?: readonly FaultKind[]
}

export function runRules(seed: number, options: RulesOptions = {}): Promise<Outcome> {
  return new RulesRun(seed).play(options)
}

class RulesRun {
  readonly #stage: Stage
  readonly #random: Prng
  readonly #problems = new Set<string>()
  readonly #thinned: ThinnedKeys
  readonly #excused = new Set<string>()
  readonly #seat = new Seat(this.#problems)
  readonly #sent = new Map<string, Sent>()
  readonly #devices: Device[] = []
  readonly #backEnds: PeerId[] = []
  /** The values that `agree` has returned. Each call appends its own number to a list. */
  readonly #logs: (readonly number[])[] = []
  /** The races for the seat double the cost of a run, so only every fourth run has them. */
  readonly #hasSeat: boolean
  readonly #isCalm: boolean
  readonly #runs: RunCounts
  readonly #servers = new Map<PeerId, BackEnd>()
  /** What an operator has done, by kind. One thing is done at a time. */
  readonly #operations = { deploy: 0, restart: 0, restore: 0, abandoned: 0 }
  #fired: Pick<Faults, 'events'> = { events: [] }
  #isOperating = false
  #calls = 0

  constructor(seed: number) {
    const random = (this.#random = prng(`rules ${seed}`))
    this.#hasSeat = seed % 4 === 1
    this.#isCalm = seed % 4 === 3
    this.#runs = new RunCounts(this.#isCalm, (problem, keys) =>
      this.#report(this.#problems, problem, keys)
    )
    const sometimes = (max: number): number =>
      random.below(3) === 0 && !this.#isCalm ? random.below(max) : 0
    const network = {
      delayMaxMs: 2 + random.below(20),
      detectionMs: 100 + random.below(5000),
      lossPerMille: sometimes(40),
      duplicatePerMille: sometimes(40),
      tailPerMille: sometimes(20),
      tailMs: 3000
    }
    this.#stage = new Stage({ seed: `rules ${seed}`, partitions: 8, network })
    this.#thinned = new ThinnedKeys(this.#stage.cluster)
  }

  async play({ faults: kinds }: RulesOptions): Promise<Outcome> {
    const { cluster } = this.#stage
    cluster.observer = {
      becameDurable: this.#thinned.becameDurable,
      threw: (peer, error) => this.#problems.add(`BROKE: ${peer}: ${String(error)}`)
    }
    const servers = await this.#stage.addServers(3 + this.#random.below(2))
    for (let count = 0; count < 2; count++)
      this.#backEnds.push(this.#stage.addBackEnd(process => this.#startBackEnd(process)))
    for (const user of users) this.#addDevice(user)
    await cluster.run(3000)
    const faults = (this.#fired = this.#faults(kinds ?? this.#drawFaultKinds()))
    if (!this.#isCalm) faults.start()
    for (let step = 0; step < steps; step++) {
      this.#step()
      if (this.#isCalm && this.#random.below(5) === 0) this.#operate(servers)
      await cluster.run(this.#pick([0, 5, 30, 100, 500, 2500]))
    }
    await cluster.runUntil(() => !this.#isOperating)
    for (const peer of cluster.peers) {
      cluster.peer(peer).clock.wake()
      cluster.peer(peer).clock.wallSkewMs = 0
    }
    faults.stop()
    const isDone = (): boolean =>
      this.#devices.every(({ actions }) => actions?.live().snapshot().waiting.length === 0)
    await cluster.run(15_000)
    if (!(await cluster.runUntil(isDone, 600_000))) this.#problems.add('UNANSWERED: a page waits')
    // What lies at a server that was away arrives within this time, and so does the last retry.
    let late: readonly string[] = []
    for (const waitMs of [15_000, 60_000, 240_000]) {
      await cluster.run(waitMs)
      late = await this.#checkEnd().catch((error: unknown) => [`UNREADABLE: ${String(error)}`])
      if (late.length === 0) break
    }
    const sent = [...this.#sent.values()]
    const counts = {
      actions: sent.length,
      accepted: sent.filter(({ plans }) => plans.size > 0).length,
      cancelled: this.#seat.cancellations,
      agreed: this.#logs.length,
      ...this.#runs.counts,
      ...this.#operations,
      ...faults.counts,
      ...Object.fromEntries([...this.#excused].map(excuse => [excuse, 1]))
    }
    return { problems: [...this.#problems, ...late], counts }
  }

  /**
   * Each run has crashes and partitions, and a third of the other kinds. One is left out: in
   * `leave-deserted` an operator evicts all servers that run, which the manual names as a way to
   * break `agree`.
   */
  #drawFaultKinds(): readonly FaultKind[] {
    const kinds = faultKinds.filter(
      kind => kind !== 'leave-deserted' && this.#random.below(3) === 0
    )
    return [...kinds, 'crash', 'partition-halves']
  }

  #faults(kinds: readonly FaultKind[]): Faults {
    const { cluster } = this.#stage
    return new Faults(
      cluster,
      new FaultSchedule(this.#random.fork('faults'), kinds, 1500, undefined),
      {
        longestMs: 1000 + this.#random.below(10_000),
        pauseMsMax: 20_000,
        membersMin: 3,
        membersMax: cluster.peers.length + 2,
        longAbsenceMs: 10_000,
        isDevice: peer => this.#devices.some(({ name }) => name === peer)
      }
    )
  }

  #step(): void {
    const chance = this.#random.below(100)
    const device = this.#pick(this.#devices)
    const backEnd = this.#stage.process(this.#pick(this.#backEnds))
    if (this.#hasSeat && this.#random.below(8) === 0) this.#raceForSeat(device)
    if (this.#random.below(240) === 0) this.#sendDoomed(device)
    if (chance < 45) for (let count = this.#pick([1, 1, 3]); count > 0; count--) this.#send(device)
    else if (chance < 55)
      for (const each of this.#devices) this.#send(each, `thing${this.#sent.size >> 3}`)
    else if (chance < 75) for (const name of this.#backEnds) this.#agree(this.#stage.process(name))
    else if (chance < 92) this.#editCard(device)
    else if (backEnd !== undefined) {
      const members = users.filter(() => this.#random.below(4) > 0)
      unawaited(boardsOf(backEnd.peer).put(this.#pick(['home', 'work']), members))
    }
  }

  #operate(servers: readonly PeerId[]): void {
    if (this.#isOperating) return
    const { cluster } = this.#stage
    const kind = this.#pick(['deploy', 'deploy', 'deploy', 'restart', 'restore'] as const)
    const name = this.#pick(kind === 'deploy' ? this.#backEnds : servers)
    const host = cluster.peer(name)
    const operate = async (): Promise<void> => {
      if (kind === 'restore') {
        await host.call(async peer => {
          const backup: Uint8Array[] = []
          for await (const chunk of peer.export()) backup.push(chunk)
          await peer.import(backup)
        })
        return
      }
      await this.#servers.get(name)?.stop()
      await host.stop()
      await this.#sleep(this.#random.below(3000))
      cluster.start(name)
      await this.#sleep(2000)
    }
    this.#operations[kind] += 1
    this.#isOperating = true
    unawaited(operate().finally(() => (this.#isOperating = false)))
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise(resolve => this.#stage.cluster.time.after(delayMs, resolve))
  }

  /** Its `apply` always fails, so the later actions of its device run only if it is abandoned. */
  #sendDoomed({ name, actions, isChanged }: Device): void {
    if (this.#stage.process(name) === undefined || isChanged) return
    unawaited(actions?.send('doomed', { token: 'doomed' }))
    const abandon = async (peer: Peer): Promise<void> => {
      const operator = operateActions(peer)
      for (const { id, name: action } of await operator.stuck()) {
        if (action !== 'doomed') continue
        await operator.abandon(id)
        this.#operations.abandoned += 1
      }
    }
    const look = (): void => {
      const device = this.#devices.find(each => each.name === name)
      const backEnd = this.#stage.process(this.#pick(this.#backEnds))
      if (backEnd && device?.actions?.live().snapshot().stuck) unawaited(abandon(backEnd.peer))
      this.#stage.cluster.time.after(3000, look)
    }
    look()
  }

  #startBackEnd(process: Process): void {
    const { peer, environment } = process
    const rest = (...delaysMs: readonly number[]): Promise<void> =>
      pause(environment, this.#pick(delaysMs), new AbortController().signal)
    const apply = async (plan: Plan, applying: Applying): Promise<void> => {
      const { update, once, user } = applying
      const sent = this.#sent.get(plan.token)
      sent?.plans.add(JSON.stringify(plan))
      await update(countsOf(peer), plan.token, (count = 0) => count + plan.amount)
      this.#disturb(process, plan.token)
      sent?.mailKeys.add(once('mail').requestId)
      await this.#runs.mail(plan.token, applying, async key => {
        sent?.mailKeys.add(key)
        if (this.#isCalm && this.#random.below(8) === 0) await rest(500, 4000, 9000)
      })
      if (this.#random.below(10) === 0) throw new Error('bad luck')
      await update(totalsOf(peer), 'all', (sum = 0) => sum + plan.amount)
      await update(totalsOf(peer), user, (count = 0) => count + 1)
    }
    const act = defineAction({
      input: z.object({ token: z.string(), thing: z.string().optional() }),
      decide: async ({ token, thing }, { user, claim, strict }) => {
        if (thing !== undefined && !(await claim(thing))) return refuse('taken')
        this.#disturb(process, token)
        const { value: earlier = 0 } = await totalsOf(peer).get(user, strict)
        if (this.#random.below(10) === 0) throw new Error('bad luck')
        if (this.#random.below(4) === 0) return refuse(`bad luck ${this.#random.below(100)}`)
        return { token, user, earlier, amount: 1 + this.#random.below(1000) } satisfies Plan
      },
      apply: (plan, applying) => this.#runs.apply(plan.token, () => apply(plan, applying))
    })
    const other = defineAction({ input: z.unknown(), decide: () => refuse('other'), apply() {} })
    const doomed = defineAction({
      input: z.unknown(),
      decide: () => null,
      apply: () => Promise.reject(new Error('no such mailbox'))
    })
    const seat = this.#seat.definitions(peer, () => rest(0, 0, 300, 1500))
    this.#servers.set(process.name, this.#stage.serve(process, { act, other, doomed, ...seat }))
    const options = {
      from: cardsOf(peer),
      fromGroups: boardsOf(peer),
      into: mineOf(peer),
      intoGroups: users,
      rows: rowsOf
    }
    void new Deriver(environment, peer, viewOf({ ...options, version: 1 }), () => undefined)
  }

  /** Faults at random times seldom hit the few milliseconds between two steps. */
  #disturb({ name, isOver }: Process, token: string): void {
    const { cluster } = this.#stage
    const sent = this.#sent.get(token)
    if (isOver() || sent === undefined || cluster.time.nowMs > 60_000) return
    if (sent.device.isChanged && this.#random.below(3) === 0) this.#tamper(sent)
    if (this.#isCalm || this.#random.below(sent.device.isChanged ? 8 : 30) > 0) return
    cluster.time.after(this.#random.below(30), () => cluster.crash(name))
    cluster.time.after(100 + this.#random.below(5000), () => cluster.start(name))
  }

  /** Withdraws or renames a running action, and later sends it again. */
  #tamper({ device, token }: Sent): void {
    const sender = senderOf(device.user, device.name)
    const key = [inboxList(inboxScopeOf(sender)), sender] as const
    const edit = (change: (list: ReturnType<typeof actionsIn>) => unknown): void =>
      unawaited(
        this.#stage
          .process(device.name)
          ?.peer.update(key, values => anyJson.encode(change(values.flatMap(actionsIn))))
      )
    const isIt = ({ input }: { input: unknown }): boolean => tokenOf(input) === token
    const [isRenamed, isRepeated] = [this.#pick([true, false]), this.#pick([true, false, false])]
    let original: ReturnType<typeof actionsIn> = []
    edit(list => {
      original = list.filter(isIt)
      return list.flatMap(each =>
        !isIt(each) ? each : isRenamed ? { ...each, name: 'other' } : []
      )
    })
    if (isRepeated) this.#stage.cluster.time.after(8000, () => edit(list => [...original, ...list]))
  }

  #addDevice(user: string): void {
    const device: Device = {
      user,
      isChanged: user === 'eve',
      name: '' as PeerId,
      actions: undefined
    }
    device.name = this.#stage.addDevice(user, grants, (process, actions) => {
      device.actions = actions
      if (!device.isChanged) this.#watchScreen(process, actions)
    })
    this.#devices.push(device)
  }

  /**
   * An action that was stored and shown stays on the screen: waiting, refused, or as its effect.
   */
  #watchScreen({ name, peer, isOver }: Process, actions: Actions): void {
    const counts = countsOf(peer).live()
    const shown = new Set<string>()
    // The last page could not store what it had seen, so this one begins with an older state.
    let isStale = hasDiskFailed(this.#fired.events, peer.peerId)
    const { clock } = this.#stage.cluster.peer(name)
    /** By token, how wrong the device's clock was when the list first had its effect. */
    const skewsMs = new Map<string, number>()
    // After such a jump the device takes its copy for so old that a delete may have been reaped.
    const isMisdated = (token: string): boolean =>
      Math.abs(clock.wallSkewMs - (skewsMs.get(token) ?? clock.wallSkewMs)) >
        tombstoneGraceMsDefault / 2 && this.#thinned.lacksAtAnOwner(['counts', token])
    const draw = (): void => {
      const { waiting, refused, error } = actions.live().snapshot()
      // An expired ticket takes everything off the screen.
      if (isOver() || (error ?? counts.snapshot().error) !== undefined) return shown.clear()
      for (const { input, reason } of refused) this.#sent.get(tokenOf(input))?.told.add(reason)
      const now = new Set([
        ...[...waiting, ...refused].map(({ input }) => tokenOf(input)),
        ...counts.snapshot().entries.map(({ id }) => id)
      ])
      isStale &&= counts.snapshot().from !== 'owners'
      for (const { id } of counts.snapshot().entries)
        if (!skewsMs.has(id)) skewsMs.set(id, clock.wallSkewMs)
      for (const token of shown) {
        if (now.has(token) || !counts.snapshot().isKnown) continue
        if (isStale) this.#excused.add(excuses.unstored)
        else if (isMisdated(token)) {
          this.#excused.add(excuses.misdated)
          shown.delete(token)
        } else
          this.#report(this.#problems, `FLICKER: ${token} has left the screen`, [['counts', token]])
      }
      for (const { input } of waiting)
        if (this.#sent.get(tokenOf(input))?.isStored === true) shown.add(tokenOf(input))
    }
    counts.subscribe(draw)
    actions.live().subscribe(draw)
  }

  #send(device: Device, thing?: string): void {
    const { actions } = device
    if (this.#stage.process(device.name) === undefined || actions === undefined) return
    const token = `${device.user}${this.#sent.size}`
    const [plans, mailKeys, told] = [new Set<string>(), new Set<string>(), new Set<string>()]
    const sent: Sent = {
      token,
      device,
      thing,
      id: undefined,
      isStored: false,
      plans,
      mailKeys,
      told
    }
    this.#sent.set(token, sent)
    const sending = actions.send('act', { token, thing })
    sent.id = actions.live().snapshot().waiting.at(-1)?.id
    const hear = async (): Promise<void> => {
      const id = await sending
      sent.isStored = true
      told.add((await actions.answer(id)).refusal?.reason ?? 'accepted')
    }
    unawaited(hear())
  }

  /** Two devices cancel at once, and all book. */
  #raceForSeat(waiting: Device): void {
    for (const device of this.#devices) {
      if (this.#stage.process(device.name) === undefined) continue
      if (device !== waiting) unawaited(device.actions?.send('cancel', { token: 'seat' }))
      unawaited(device.actions?.send('book', { token: 'seat' }))
    }
  }

  /**
   * All results are beginnings of one list, and each has those that were returned before it. The
   * function appends whatever the list has, so a call that took effect twice is in it twice.
   */
  #agree(process: Process | undefined): void {
    if (process === undefined) return
    const [own, before] = [++this.#calls, Math.max(0, ...this.#logs.map(({ length }) => length))]
    const append = (log: readonly number[] = []) => [...log, own]
    const check = (log: readonly number[]): void => {
      const fits = (other: readonly number[]): boolean =>
        other.slice(0, log.length).every((each, at) => each === log[at])
      if (!this.#logs.every(fits) || log.indexOf(own) < before)
        this.#report(this.#problems, `DISAGREED: call ${own} of agree got ${log.join()}`, ['log'])
      if (new Set(log).size < log.length) this.#problems.add(`AGREED TWICE: ${log.join()}`)
      this.#logs.push(log)
    }
    unawaited(agreeIn(process.environment, process.peer, 'log', append).then(check))
  }

  #editCard(device: Device): void {
    const process = this.#stage.process(device.name)
    if (process === undefined) return
    const cards = cardsOf(process.peer).in(this.#pick(['home', 'work']))
    const id = this.#pick(['a', 'b'])
    const card = { title: `title ${this.#random.below(1111)}`, owner: this.#pick(users) }
    unawaited(this.#random.below(5) === 0 ? cards.delete(id) : cards.put(id, card))
  }

  #checkEnd(): Promise<readonly string[]> {
    return this.#stage.cluster.ask(this.#backEnds[0] as PeerId, async peer => [
      ...(await this.#checkActions(peer)),
      ...(await checkRows(peer))
    ])
  }

  async #checkActions(peer: Peer): Promise<readonly string[]> {
    const problems = new Set<string>()
    /** The keys whose loss would explain a problem of what is being checked. */
    let keys: readonly Key[] = []
    const expect = (holds: boolean, problem: string): unknown =>
      holds || this.#report(problems, problem, keys)
    const decisionOf = ({ device, id }: Sent): Key =>
      decisionKey(`${senderOf(device.user, device.name)}:${id}`)
    /** An action that was decided twice also upsets the sums and the order that it is part of. */
    const decidedTwice: Sent[] = []
    const counts = await valuesOf(countsOf(peer))
    const totals = await valuesOf(totalsOf(peer))
    const accepted: (Sent & Plan)[] = []
    const taken = new Set<string | undefined>()
    for (const sent of this.#sent.values()) {
      const { token, device, plans, told } = sent
      const key = [answersList(senderOf(device.user, device.name)), sent.id ?? '-'] as const
      const stored = (await peer.get(key, strict)).values.map(
        bytes => (anyJson.decode(bytes) as StoredAnswer).refusal?.reason ?? 'accepted'
      )
      const answers = new Set([...told, ...stored])
      const isOwed = (sent.isStored && !device.isChanged) || plans.size > 0
      keys = []
      expect(stored.length > 0 || !isOwed, `UNANSWERED: ${token}`)
      keys = [decisionOf(sent)]
      if (answers.size > 1 || plans.size > 1) decidedTwice.push(sent)
      expect(answers.size < 2, `TWO ANSWERS: ${token} has ${[...answers].join(' and ')}`)
      expect(plans.size < 2 && sent.mailKeys.size < 2, `TWO PLANS: ${token}`)
      if (answers.has('taken')) taken.add(sent.thing)
      const [plan] = [...plans].map(each => JSON.parse(each) as Plan)
      expect((plan !== undefined) === answers.has('accepted'), `WRONG ANSWER: ${token}`)
      expect(counts[token] === plan?.amount, `NOT ONCE: ${token} counts ${counts[token]}`)
      keys = []
      expect((plan?.user ?? device.user) === device.user, `WRONG USER: ${token}`)
      if (plan !== undefined) accepted.push({ ...sent, ...plan })
    }
    keys = decidedTwice.map(decisionOf)
    const sum = accepted.reduce((all, { amount }) => all + amount, 0)
    expect((totals['all'] ?? 0) === sum, `NOT ONCE: the total is ${totals['all']} and not ${sum}`)
    for (const { user, isChanged } of this.#devices) {
      keys = decidedTwice.filter(({ device }) => device.user === user).map(decisionOf)
      const own = accepted.filter(each => each.user === user)
      expect((totals[user] ?? 0) === own.length, `NOT ONCE: ${user} counts ${totals[user]}`)
      // A `send` that has not resolved has promised no place.
      const places = own.filter(({ isStored }) => isStored).map(({ earlier }) => earlier)
      const isInOrder = places.every((place, at) => place > (places[at - 1] ?? -1))
      // `decide` has read the places from this entry.
      keys = [...keys, ['totals', user]]
      expect(isChanged || isInOrder, `OUT OF ORDER: ${user}: ${places.join()}`)
    }
    for (const thing of new Set([...this.#sent.values()].flatMap(sent => sent.thing ?? []))) {
      const rivals = decidedTwice.filter(each => each.thing === thing)
      keys = [claimKey(thing), ...rivals.map(decisionOf)]
      const { length: winners } = accepted.filter(each => each.thing === thing)
      expect(winners < 2, `TWO WINNERS: ${thing}`)
      expect(winners > 0 || !taken.has(thing), `NO WINNER: ${thing} was said to be taken`)
    }
    keys = []
    expect((await peer.range(begunList, strict)).entries.length === 0, 'LEFT OVER: a copy')
    expect((await peer.range(stuckList, strict)).entries.length === 0, 'LEFT OVER: a stuck action')
    return [...problems]
  }

  /** Adds a problem, unless one of the keys that it rests on has lost a write by two faults. */
  #report(problems: Set<string>, problem: string, keys: readonly Key[]): void {
    if (keys.some(key => this.#thinned.has(key))) this.#excused.add(excuses.thinned)
    else problems.add(problem)
  }

  #pick<Choice>(choices: readonly Choice[]): Choice {
    return choices[this.#random.below(choices.length)] as Choice
  }
}

function rowsOf({ title, owner }: { title: string; owner: string }, members: readonly string[]) {
  return members.includes(owner) ? [{ group: owner, value: title }] : []
}

async function checkRows(peer: Peer): Promise<readonly string[]> {
  const wanted = new Map<string, Record<string, string>>(users.map(user => [user, {}]))
  for (const [board, members] of Object.entries(await valuesOf(boardsOf(peer))))
    for (const [id, card] of Object.entries(await valuesOf(cardsOf(peer).in(board))))
      for (const { group, value } of rowsOf(card, members))
        if (rowSchema.safeParse(value).success)
          Object.assign(wanted.get(group) ?? {}, { [`${board}:${id}`]: value })
  const problems: string[] = []
  for (const [user, rows] of wanted) {
    const held = await valuesOf(mineOf(peer).in(user))
    if (!isDeepStrictEqual(held, rows))
      problems.push(`WRONG ROWS: ${user} has ${JSON.stringify(held)}, not ${JSON.stringify(rows)}`)
  }
  return problems
}

async function valuesOf<Value>(list: {
  entries(options: typeof strict): Promise<{ entries: readonly { id: string; value: Value }[] }>
}): Promise<Record<string, Value>> {
  return Object.fromEntries((await list.entries(strict)).entries.map(each => [each.id, each.value]))
}

function tokenOf(input: unknown): string {
  return (input as { token: string }).token
}

/** Calls fail under faults. Any other error is thrown on, and fails the test. */
function unawaited(call: Promise<unknown> | undefined): void {
  call?.catch((error: unknown) => {
    if (!isStoreError(error)) throw error
  })
}
