/** What all parts of one day share: virtual time, chance, the counts and the problems found. */
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { PeerClock } from '../../../../src/simulation/cluster/peer-clock.ts'
import { Trace } from '../../../../src/simulation/cluster/trace.ts'
import { Stage } from '../rules/stage.ts'
import { inRealm, timersOf, type Realm } from './realm.ts'

/** The promises that a day checks, by the word with which their problems begin. */
export const dayChecks = {
  'NOT-ONCE': 'accepted work arrives once, is listed as refused, or was given up after a warning',
  OVERTAKEN: 'an action finds what was awaited before it',
  UNSENT: 'when the state says "on the server", the servers have everything',
  CHANGED: 'a sign-out that did not happen has changed nothing',
  SWALLOWED: 'a bound field shows each letter at once, and keeps it',
  'HELD-UP': 'a frozen tab holds up no work of another tab',
  'LOCKED-OUT': 'full servers let each user log in, read and delete',
  'LEFT-UNDONE': 'once any state says "on the server", nothing is left for the device to do',
  MISCOUNTED: 'concurrent counts add up, unless one is the other moved',
  UNDONE: 'an update at a start undoes no change, and brings nothing back',
  DROPPED: 'an old page keeps the fields that it does not know',
  'NO-RIGHT': 'no server takes or gives more than the list of members has shown',
  FORGED: 'an own entry is written only by its author, or by a role that writes all',
  'NO-ADMIN': 'each team that is not deleted has an admin',
  DENIED: 'what `team.can` allows is not refused while nothing changes',
  'NOT-ERASED': 'a deleted team is erased, and stays so',
  FALLEN: 'the generation of a user never falls',
  DISAGREE: 'at rest the team state, the lists and the pages show the same members',
  'LET-IN': 'no server stores what a rule of the model forbids',
  'TURNED-AWAY': 'no edit that the rules allow is refused',
  OVERWRITTEN: 'a text is shown, is a conflict, or was replaced by somebody who had seen it',
  'NO-LINE': 'each change that a server has taken has a line with its user',
  'NO-CALL': 'the hook is called for each such change',
  'CALL-OVERTAKEN': 'the changes of one entry reach the hook in order',
  'WRONG-ROW': 'at rest, the derived lists are what the latest code gives for their sources',
  'TOLD-TOO-SOON': 'a lost machine takes back no number, no mail and no answer',
  'FALSE-OK': 'a backup that says "ok" can be restored',
  'NOT-FENCED': 'a replaced machine writes no further piece',
  STRANDED: 'without the uplink, the users at a box keep writing, and see each other'
} as const

/** In the days before it, all work and all faults are of other kinds, and so meet more often. */
export const firstSeedWithTeams = 1001
/** From here on, the one team of a day has a model with rules. */
export const firstSeedWithRules = 10_000_001
/** From here on, such a day also has several restores. */
export const firstSeedWithRestores = 15_000_001
/** From here on, the app is one machine with a backup stream. Every third day has rules. */
export const firstSeedWithStream = 20_000_001
/** From here on, the orders have a history and a hook. Even days have a stream, odd ones three servers. */
export const firstSeedWithHooks = 30_000_001
/** From here up to the days with a box, such a day also has derived lists and rolling deploys. */
export const firstSeedWithDerived = 35_000_001
/** From here on, one of the three machines of such a day is a box, which loses its uplink. */
export const firstSeedWithBox = 40_000_001

export type DayCheck = keyof typeof dayChecks

/** `README.md` in this folder explains the further words. */
type Word = DayCheck | 'REPEATED' | 'STUCK' | 'BROKE'

export class Scene {
  readonly stage: Stage
  readonly random: Prng
  readonly trace: Trace
  readonly hasTeams: boolean
  readonly hasRules: boolean
  readonly hasManyRestores: boolean
  readonly hasStream: boolean
  /** False if no page follows the entries of teams, so that no screen notices a lost write. */
  readonly showsEntries: boolean
  readonly hasHooks: boolean
  readonly hasDerived: boolean
  readonly hasSmallBacklog: boolean
  readonly hasBox: boolean
  /** True if the outage outlasts the box's `islandMs`. */
  readonly hasShortLease: boolean
  readonly islandMs: number
  /** The realm of the servers, whose clocks are right. */
  readonly realm: Realm
  /** How often each kind of work, each fault and each excuse happened. */
  readonly counts: Record<string, number> = {}
  /** The first of each check. Later ones tend to follow from it. */
  readonly problems = new Map<Word, string>()
  /** True once the users have stopped working, and no further fault begins. */
  isEnding = false
  #realWork: Promise<unknown>[] = []

  /** With `tracesMessages`, the trace also has what the peers send each other. */
  constructor(seed: number, tracesMessages: boolean) {
    const random = (this.random = prng(`day ${seed}`))
    this.hasTeams = seed >= firstSeedWithTeams
    this.hasHooks = seed >= firstSeedWithHooks
    this.hasSmallBacklog = seed % 5 === 0
    this.hasBox = seed >= firstSeedWithBox
    this.hasDerived = seed >= firstSeedWithDerived && !this.hasBox
    this.hasShortLease = seed % 4 === 0
    this.islandMs = this.hasShortLease ? 55_000 : 3_600_000
    this.hasStream = this.hasHooks ? seed % 2 === 0 && !this.hasBox : seed >= firstSeedWithStream
    this.hasRules = this.hasStream && !this.hasHooks ? seed % 3 === 0 : seed >= firstSeedWithRules
    this.hasManyRestores = seed >= firstSeedWithRestores && seed < firstSeedWithStream
    this.showsEntries = !this.hasStream || seed % 3 !== 2
    const network = { delayMaxMs: this.pick([5, 30, 150]), detectionMs: 100 + random.below(3000) }
    this.stage = new Stage({ seed: `day ${seed}`, partitions: 8, network, trace: tracesMessages })
    this.trace = tracesMessages ? this.stage.cluster.trace : new Trace()
    const { time } = this.stage.cluster
    const schedule = (delayMs: number, act: () => void): (() => void) => {
      let isCancelled = false
      time.after(delayMs, () => isCancelled || act())
      return () => void (isCancelled = true)
    }
    const clock = new PeerClock(time, 0)
    this.realm = { clock, random: random.fork('realm'), globals: timersOf(schedule) }
  }

  get nowMs(): number {
    return this.stage.cluster.time.nowMs
  }

  after(delayMs: number, act: () => void): void {
    this.stage.cluster.time.after(delayMs, act)
  }

  pick<Choice>(choices: readonly Choice[]): Choice {
    return choices[this.random.below(choices.length)] as Choice
  }

  oneIn(count: number): boolean {
    return this.random.below(count) === 0
  }

  note(who: string, what: string): void {
    this.trace.add(this.nowMs, who, what)
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  found(word: Word, what: string): void {
    const problem = `${word}: at ${(this.nowMs / 1000).toFixed(3)} s, ${what}`
    this.note('', problem)
    if (!this.problems.has(word)) this.problems.set(word, problem)
  }

  /** Reports the failure of something that nobody awaits. */
  watch(work: Promise<unknown>): void {
    work.catch((error: unknown) =>
      this.found('BROKE', error instanceof Error ? (error.stack ?? '') : String(error))
    )
  }

  /**
   * Runs work that needs a real disk or thread. Virtual time stands still until it has ended, so
   * how long it takes changes nothing. `deliver` then hands its result over.
   */
  outside<Result>(
    work: () => Promise<Result>,
    deliver: (act: () => void) => void
  ): Promise<Result> {
    const working = inRealm({ ...this.realm, globals: {} }, work)
    this.#realWork.push(working)
    working.catch(() => undefined)
    return new Promise(resolve => this.after(0, () => deliver(() => resolve(working))))
  }

  /** Lets `ms` pass, or less if `isDone` comes to hold. True if it did. */
  async pass(ms: number, isDone: () => boolean = () => false): Promise<boolean> {
    const untilMs = this.nowMs + ms
    const mustStop = (): boolean => this.#realWork.length > 0 || isDone()
    while (await this.stage.cluster.runUntil(mustStop, untilMs - this.nowMs)) {
      if (this.#realWork.length === 0) return true
      await Promise.allSettled(this.#realWork.splice(0))
    }
    return false
  }

  /** Lets time pass until `work` has ended. */
  async until<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false
    const end = (): boolean => (hasEnded = true)
    work.then(end, end)
    if (!(await this.pass(600_000, () => hasEnded))) throw new Error('A call has never ended.')
    return work
  }
}
