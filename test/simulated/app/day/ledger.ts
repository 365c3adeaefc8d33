/** What each user did, what became of it, and the checks that compare the two. */
import type { FileReference } from '../../../../src/entry/files.ts'
import type { Scene } from './scene.ts'

export type WorkKind = 'write' | 'text' | 'action' | 'file'

/** One user on one device. */
export interface Account {
  readonly name: string
  readonly user: string
  readonly signOuts: SignOut[]
  /** When the device's clock was last set by more than its spare copies last. */
  clockJumpedAtMs?: number
}

/** A sign-out that has deleted the account's data, or may still do so. */
export interface SignOut {
  readonly begunAtMs: number
  /** True if the device could not ask the servers at some time during it. */
  wasCutOff: boolean
  /** A reload may come between the two. */
  readonly deletedAtMs: { files?: number; peer?: number }
}

/** A page, as the ledger knows it. */
export interface Viewer {
  readonly isOver: boolean
  /** When it was last frozen, and when it ran again. */
  readonly frozenMs?: { readonly from: number; readonly until: number } | undefined
}

export interface Work {
  readonly kind: WorkKind
  /** A text such as `<write 7>`, which the work carries wherever it is stored. */
  readonly token: string
  readonly account: Account
  /** The page that took it. */
  readonly page: Viewer
  /** The entry that a write changes. */
  readonly place: string | undefined
  readonly begunAtMs: number
  /** The team in which it lies. */
  team?: string | undefined
  collection?: string
  /** Of a file, or of its delete. */
  path?: string
  reference?: FileReference
  /** Of a copy of a file: the original. */
  source?: Work
  /** Of the delete of a file: that file. */
  deletes?: Work
  /** When its call resolved. */
  acceptedAtMs?: number
  /** When a server first had it on its disk. */
  arrivedAtMs?: number
  /** When a restore last took it from the servers. */
  rolledBackAtMs?: number
  /** Until when a page has listed it as refused. */
  listedUntilMs?: number
  /** Its user was warned, and has discarded it or signed out. */
  isGivenUp?: boolean
  /** A page said "on the server" while its call was under way. */
  wasCalledSent?: boolean
  /** Of an action: what was awaited before it. */
  needs?: readonly Work[]
  /** Of an action: the back end refuses it until then. */
  refusedUntilMs?: number
  /** Of an action: a back end has refused it. */
  wasRefused?: boolean
  /** Of an action: when its `apply` last began. */
  ranAtMs?: number
  /** Of an action: when its `apply` last came to its end. */
  doneAtMs?: number
}

/** A user takes at least this long to turn to another tab, which knows of her work by then. */
const tabsAgreeMs = 1000

export function tokensIn(bytes: Uint8Array): readonly string[] {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
  return text.match(/<(write|text|action|file) \d+>/g) ?? []
}

/** A move is a copy and a delete. The delete waits for the copy, and shares its fate. */
export function waitsForCopy({ deletes, account }: Work, copy: Work): boolean {
  return deletes !== undefined && account === copy.account && originalsOf(copy).includes(deletes)
}

function originalsOf({ source }: Work): readonly Work[] {
  return source === undefined ? [] : [source, ...originalsOf(source)]
}

export class Ledger {
  /** When a back end was last killed, by itself or for a restore. */
  crashedAtMs = -1
  /** When the servers were last put back to a backup. */
  restoredAtMs = -1
  /** The refused uploads and copies that a user has discarded. */
  readonly discardedPaths = new Set<string>()
  readonly #scene: Scene
  readonly #works = new Map<string, Work>()
  /** What the servers have now. */
  readonly #stored = new Set<Work>()
  readonly #listed = new Map<Account, readonly Work[]>()

  constructor(scene: Scene) {
    this.#scene = scene
  }

  get all(): readonly Work[] {
    return [...this.#works.values()]
  }

  named(token: string): Work | undefined {
    return this.#works.get(token)
  }

  begin(kind: WorkKind, account: Account, page: Work['page'], place?: string): Work {
    const token = `<${kind} ${this.#works.size}>`
    const work = { kind, token, account, page, place, begunAtMs: this.#scene.nowMs }
    this.#works.set(token, work)
    return work
  }

  accepted(work: Work): void {
    work.acceptedAtMs = this.#scene.nowMs
    this.#scene.count(`accepted: ${work.kind}`)
    if (work.wasCalledSent === true)
      this.#scene.found('UNSENT', `a page said "on the server" while it was saving ${work.token}`)
  }

  arrived(work: Work | undefined): void {
    if (work === undefined || this.#stored.has(work)) return
    this.#scene.note('', `the servers have ${work.token}`)
    this.#stored.add(work)
    work.arrivedAtMs ??= this.#scene.nowMs
  }

  /** Returns the function that tells the ledger of a restore of this backup. */
  backUp(isInBackup: (work: Work) => boolean): () => void {
    const [saved, savedAtMs] = [new Set(this.#stored), this.#scene.nowMs]
    return () => {
      for (const work of this.all.filter(isInBackup)) {
        const isLost = !saved.has(work) && this.#stored.delete(work)
        if (isLost || (work.doneAtMs ?? -1) >= savedAtMs) work.rolledBackAtMs = this.#scene.nowMs
      }
    }
  }

  /** The server's disk is lost. Returns the function to call when a new one has taken the stream in. */
  diskLost(): () => void {
    const had = [...this.#stored].filter(({ kind }) => kind !== 'file')
    const { nowMs } = this.#scene
    for (const work of had) this.#stored.delete(work)
    this.crashedAtMs = this.restoredAtMs = nowMs
    return () => {
      for (const work of had.filter(each => !this.#stored.has(each))) {
        this.#scene.count(`only on its device after a loss: ${work.kind}`)
        this.#scene.note('', `the stream lacks ${work.token}`)
        work.rolledBackAtMs = nowMs
      }
    }
  }

  /** The accepted work that a page of the account knows of, and that the device still owes. */
  awaitedBy(account: Account, page: Viewer): readonly Work[] {
    const { nowMs } = this.#scene
    const { from = nowMs, until = -Infinity } = page.frozenMs ?? {}
    const knownSinceMs = (nowMs < until + tabsAgreeMs ? from : nowMs) - tabsAgreeMs
    return this.heldBy(account).filter(
      work => work.page === page || (work.acceptedAtMs ?? Infinity) <= knownSinceMs
    )
  }

  /** The work that the account has begun since its data was last deleted. */
  begunBy(account: Account): readonly Work[] {
    return this.all.filter(
      work => work.account === account && !account.signOuts.some(each => hasDeleted(each, work))
    )
  }

  deleted(account: Account, what: 'files' | 'peer'): void {
    const signOut = account.signOuts.at(-1)
    if (signOut !== undefined) signOut.deletedAtMs[what] ??= this.#scene.nowMs
    if (what === 'peer') this.lists(account, [])
  }

  /** The accepted work that the device still answers for. */
  heldBy(account: Account): readonly Work[] {
    return this.begunBy(account).filter(
      work => work.acceptedAtMs !== undefined && work.isGivenUp !== true
    )
  }

  /** A page of the account now lists this work as refused, and no other. */
  lists(account: Account, works: readonly Work[]): void {
    for (const work of this.#listed.get(account) ?? []) work.listedUntilMs = this.#scene.nowMs
    this.#listed.set(account, works)
    for (const work of [...this.#listed.values()].flat()) work.listedUntilMs = Infinity
  }

  /** True for work that is lost if the device deletes it. An action is until it has been run. */
  isAtRisk(work: Work): boolean {
    if (work.kind !== 'action') return !this.#stored.has(work)
    const { doneAtMs, rolledBackAtMs = -1 } = work
    return doneAtMs === undefined || (this.#scene.hasTeams && doneAtMs <= rolledBackAtMs)
  }

  /** A device cannot know of a restore at once, so work that has been there counts as sent. */
  saysOnTheServer(account: Account, page: Viewer): void {
    this.#scene.count('checked: on the server')
    for (const work of this.all)
      if (work.page === page && work.acceptedAtMs === undefined && work.arrivedAtMs === undefined)
        work.wasCalledSent = true
    for (const { token, arrivedAtMs } of this.awaitedBy(account, page))
      if (arrivedAtMs === undefined)
        this.#scene.found(
          'UNSENT',
          `${account.name} says "on the server", and no server has had ${token}`
        )
  }

  /** A back end decides on an action. Refused work holds nothing back. */
  decides(action: Work): void {
    const { needs = [] } = action
    for (const work of needs) {
      this.#scene.count('checked: work before an action')
      const wasRefused = (work.listedUntilMs ?? -1) >= action.begunAtMs
      if (work.arrivedAtMs !== undefined || wasRefused || work.isGivenUp === true) continue
      this.#scene.found(
        'OVERTAKEN',
        `${action.token} is decided, and no server has had ${work.token}`
      )
    }
  }

  /** A back end begins the `apply` of an action. */
  applies(action: Work): void {
    const { ranAtMs, token } = action
    action.ranAtMs = this.#scene.nowMs
    if (ranAtMs === undefined) this.#scene.count('apply: first runs')
    else if (ranAtMs <= this.crashedAtMs)
      this.#scene.count('apply: runs after a crash or a restore')
    else this.#scene.found('REPEATED', `${token} is applied again, and no back end has crashed`)
  }

  /** `times` has how often each token counts at the servers when the day is over. */
  checkEnd(
    times: ReadonlyMap<string, number>,
    fateInTeam: (work: Work) => string | undefined
  ): void {
    for (const work of this.all) {
      const count = times.get(work.token) ?? 0
      const subject = `${work.token} of ${work.account.name}`
      if (count > 1) this.#scene.found('NOT-ONCE', `${subject} counts ${count} times`)
      if (work.acceptedAtMs === undefined) continue
      const fate = count > 0 ? 'end: arrived' : (this.#fateOfMissing(work) ?? fateInTeam(work))
      if (fate !== undefined) this.#scene.count(fate)
      else this.#scene.found('NOT-ONCE', `${subject} is lost: ${lastNewsOf(work)}`)
    }
  }

  /** The servers have the text, but not an earlier edit, without which Yjs cannot place it. */
  #isStranded(work: Work): boolean {
    const isGone = (edit: Work): boolean =>
      edit.rolledBackAtMs !== undefined && !this.#stored.has(edit)
    const earlier = this.all.filter(
      ({ kind, begunAtMs }) => kind === 'text' && begunAtMs < work.begunAtMs
    )
    return work.kind === 'text' && this.#stored.has(work) && earlier.some(isGone)
  }

  #fateOfMissing(work: Work): string | undefined {
    if (work.listedUntilMs === Infinity)
      return `end: listed as refused${work.rolledBackAtMs === undefined ? '' : ' after a restore'}`
    if (work.isGivenUp === true) return 'end: given up'
    if (this.#isStranded(work))
      return 'excused: text behind an edit that a restore has taken for good'
    const { rolledBackAtMs, place, account } = work
    if (rolledBackAtMs === undefined) return undefined
    // What a back end has written goes back with the servers, as any write of a server does.
    // Servers that are put back without a word, as on a day without teams, tell no device of that.
    if (work.doneAtMs !== undefined && !this.#scene.hasTeams)
      return 'end: done, and then rolled back'
    // A later edit of an entry contains the earlier ones, and takes the place of their spare copies.
    const heirs = this.all.filter(other => place !== undefined && other.place === place)
    const keepers = [account, ...heirs.map(heir => heir.account)]
    const signOuts = keepers
      .flatMap(keeper => keeper.signOuts)
      .filter(signOut => hasDeleted(signOut, work))
    if (signOuts.some(({ begunAtMs }) => begunAtMs <= rolledBackAtMs))
      return 'excused: a sign-out, and then a restore'
    if (signOuts.some(({ wasCutOff }) => wasCutOff))
      return 'excused: a restore, and then a sign-out that cannot ask the servers'
    if (keepers.some(({ clockJumpedAtMs = -1 }) => clockJumpedAtMs >= work.begunAtMs))
      return 'excused: a clock that jumps by weeks, and a restore'
    return undefined
  }
}

function hasDeleted({ deletedAtMs }: SignOut, { kind, begunAtMs }: Work): boolean {
  return (deletedAtMs[kind === 'file' ? 'files' : 'peer'] ?? -1) >= begunAtMs
}

function lastNewsOf({ rolledBackAtMs, listedUntilMs, arrivedAtMs }: Work): string {
  if (rolledBackAtMs !== undefined) return 'a restore took it from the servers'
  if (listedUntilMs !== undefined) return 'it was listed as refused'
  return arrivedAtMs === undefined ? 'no server has had it' : 'a server has had it'
}
