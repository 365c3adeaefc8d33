/**
 * The write workload of one simulated tab: a user who creates, updates and deletes random entries.
 * Each edit is recorded in the reference model (`edits.ts`), with its entry (`EntryAddress`), its
 * unique tag (`mark`) and its outcome. The entries of the list `offers` have a time to live.
 *
 * An edit's `saw` is the edits in the value that it was applied to, and `mayCarry` is what else its
 * write may contain. A `'void'` edit has had no effect. Some updates are *journalled*: they have a
 * request id, and the app repeats them after a reload if their answer was missed.
 */
import { toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import { sharedId, type AppTab, type Page } from './app-tab.ts'
import { blankValue, changed, hasStock, type Change, type List, type Value } from './app.ts'
import type { Device } from './device.ts'
import type { EditChecks } from './edit-checks.ts'
import { describeEdit, keyOf, type Edit, type EntryAddress } from './edits.ts'
import { amountOf, drawChange, firstCountOf, oneOf } from './habits.ts'
import { wallMsAt } from './login.ts'
import type { Scene } from './scene.ts'
import { SyncStatus } from './sync-status.ts'

type Call = (page: Page) => Promise<{ readonly durable: boolean } | undefined>

/** An app repeats a call whose answer it missed only if it is opened again this soon. */
const repeatsWithinMs = 10_000
/** The expiry of a *session* (`isSession`) is removed when it is this near. */
const renewsWithinMs = 6000

export class User {
  readonly device: Device
  readonly tab: AppTab
  readonly status: SyncStatus
  /**
   * True if the repetition of a call has failed on the open page. The edit itself may have been
   * accepted before.
   */
  hasFailedToRepeat = false
  readonly #scene: Scene
  readonly #checks: EditChecks
  readonly #random: Prng
  /** Calls with a request id that the app has journalled, until they are answered. */
  readonly #journal = new Map<Edit, Call>()
  /**
   * Calls with a request id that come from a queue of jobs. That queue is not on the device. So
   * a device that is restored from a backup repeats the jobs that it has run since the backup.
   */
  readonly #jobs = new Map<Edit, Call>()

  constructor(scene: Scene, checks: EditChecks, device: Device, tab: AppTab, random: Prng) {
    this.#scene = scene
    this.#checks = checks
    this.device = device
    this.tab = tab
    this.#random = random
    this.status = new SyncStatus(scene, checks, device, tab, random.fork('refusals'))
    tab.onOpen.push(page => this.#replayJournal(page))
    // The app's journal of open calls is on the same disk.
    device.onRestore.push(savedAtMs => {
      for (const edit of this.#journal.keys()) if (edit.calledAtMs > savedAtMs) this.#forget(edit)
      for (const [edit, call] of this.#jobs)
        if (edit.calledAtMs > savedAtMs && edit.outcome !== 'void') this.#journal.set(edit, call)
    })
  }

  /**
   * Makes up to `editsMax` edits of one entry without waiting for any of them, as one who types.
   */
  act(page: Page, editsMax: number): void {
    const random = this.#random
    const { sharedIds, lists, deletesPerCent, renews = false } = this.#scene.profile.habits
    const list = oneOf(random, lists)
    if (this.#scene.misjudgesExpiry(this.device.name, list)) return
    if (renews) return this.#useNewestOffer(page, editsMax)
    if (random.below(10) === 0) return this.create(page, list)
    const known = this.#scene.edits.placesIn(list)
    const place =
      known.length > 0 && random.below(4) === 0
        ? oneOf(random, known)
        : { list, id: sharedId(random.below(sharedIds)) }
    // Nobody knows a new id before the entry has left the tab that creates it.
    const [first] = this.#scene.edits.at(place)
    const isIdUnknown =
      first?.kind === 'create' && first.tab !== this.tab.name && first.storedAtMs === Infinity
    if (isIdUnknown) return
    const wanted = random.below(4) === 0 ? 2 + random.below(3) : 1
    for (let left = Math.min(wanted, editsMax); left > 0; left--) {
      const kind = this.#drawKind(place, deletesPerCent)
      if (kind === 'update') this.#update(page, place)
      else if (kind === 'put') this.#put(page, place, 'put')
      else this.#delete(page, place)
    }
  }

  /** A session is put once and then only updated. A cart is never overwritten by a put. */
  #drawKind(place: EntryAddress, deletesPerCent: number): 'put' | 'update' | 'delete' {
    if (isSession(place)) return this.#scene.edits.at(place).length > 0 ? 'update' : 'put'
    if (this.#random.below(100) < deletesPerCent) return 'delete'
    return place.list !== 'carts' && this.#random.below(2) === 0 ? 'put' : 'update'
  }

  /** Adds an entry with a new id. */
  create(page: Page, list: List): void {
    this.#put(
      page,
      { list, id: `${oneOf(this.#random, ['a', 'k', 'x'])}${this.#scene.edits.all.length}` },
      'create'
    )
  }

  /**
   * Edits the newest offer, or creates one. Most users leave an offer alone after its original
   * expiry, so that their offline edits of it arrive late.
   */
  #useNewestOffer(page: Page, editsMax: number): void {
    const { edits, profile, nowMs } = this.#scene
    const offer = edits.all.findLast(({ kind, holders }) => kind === 'create' && holders.size > 0)
    if (offer === undefined || (offer.expiresAtMs < nowMs && this.#random.below(4) > 0))
      return this.create(page, 'offers')
    const place = { list: offer.list, id: offer.id }
    if (editsMax > 1 && this.#random.below(100) < profile.habits.deletesPerCent)
      this.#delete(page, place)
    this.#update(page, place)
  }

  #put(page: Page, place: EntryAddress, kind: 'put' | 'create'): void {
    const edit = this.#begin(place, kind)
    if (kind === 'create')
      edit.begins = hasStock(place.list, page.version) ? 'with stock' : 'without stock'
    edit.change = this.#firstChange(edit)
    if (place.list === 'offers')
      edit.expiresAtMs =
        Math.floor(edit.calledAtMs) +
        1000 +
        this.#random.below(this.#scene.profile.habits.offerLifeMsMax)
    const options =
      place.list === 'offers'
        ? { expiresAt: wallMsAt(edit.expiresAtMs, this.#scene.cluster) }
        : undefined
    const value = changed(blankValue(place.list, page.version), edit.change, edit.mark)
    this.#call(page, edit, ({ lists }) => lists[place.list].put(place.id, value, options))
  }

  #delete(page: Page, place: EntryAddress): void {
    this.#call(page, this.#begin(place, 'delete'), ({ lists }) =>
      lists[place.list].delete(place.id)
    )
  }

  /**
   * Makes an update. Its function records in the model what it has seen and changed, each time that
   * it runs. A `madeAtMs` of `Infinity` says that it has not run yet.
   */
  #update(page: Page, place: EntryAddress): void {
    const edit = this.#begin(place, 'update')
    const random = this.#random.fork(edit.mark)
    const { hasJobs = false } = this.#scene.profile.habits
    const isJournalled = place.list === 'carts' && random.below(hasJobs ? 2 : 8) === 0
    const requestId = isJournalled
      ? toHex(Uint8Array.from({ length: 16 }, () => random.below(256)))
      : undefined
    const field =
      place.list === 'carts' ? oneOf(random, this.#scene.profile.habits.fields) : 'registers'
    const mayCreate = !isJournalled && random.below(4) > 0
    const removesExpiry =
      this.#scene.profile.habits.renews === true
        ? random.below(4) === 0
        : this.#removesExpiryOf(place)
    edit.removesExpiry = removesExpiry
    const idOption = requestId === undefined ? undefined : { requestId }
    const options = removesExpiry ? { expiresAt: Infinity } : idOption
    const call: Call = callingPage => {
      const { madeAtMs, begins, expiresAtMs: firstExpiryMs } = edit
      let hasRunInThisCall = false
      const change = (value: Value | undefined): Value | undefined => {
        // The store may run this function again within one call. The second run then replaces all
        // that the first has recorded.
        if (hasRunInThisCall) Object.assign(edit, { madeAtMs, begins, expiresAtMs: firstExpiryMs })
        hasRunInThisCall = true
        const saw = this.#recordBase(callingPage, edit, value)
        if (value === undefined && !mayCreate) return undefined
        if (value === undefined)
          edit.begins = hasStock(place.list, callingPage.version) ? 'with stock' : 'without stock'
        else if (!removesExpiry)
          edit.expiresAtMs = Math.max(...saw.map(({ expiresAtMs }) => expiresAtMs))
        if (isJournalled) edit.change = { addToCount: edit.number }
        else if (value === undefined) edit.change = this.#firstChange(edit)
        else edit.change = drawChange(random, field, edit.number, value)
        this.#checks.made(this.device, this.tab, callingPage, edit)
        return changed(value ?? blankValue(place.list, callingPage.version), edit.change, edit.mark)
      }
      return callingPage.lists[place.list].update(place.id, change, options)
    }
    if (isJournalled) this.#journal.set(edit, call)
    if (isJournalled && hasJobs) this.#jobs.set(edit, call)
    this.#call(page, edit, call, !isJournalled)
  }

  /** Records that an update is applied to `value` now, and returns the edits in that value. */
  #recordBase(page: Page, edit: Edit, value: Value | undefined): readonly Edit[] {
    const isRepeated = edit.madeAtMs < Infinity
    const saw = this.#checks.madeTo(this.device, page, edit, value)
    // If an edit was made twice, either version may be the one that counts. So the edit has surely
    // seen only what both versions saw.
    edit.saw = new Set(isRepeated ? saw.filter(seen => edit.saw.has(seen)) : saw)
    for (const seen of saw) if (seen !== edit) edit.mayCarry.add(seen)
    edit.madeAtMs = this.#scene.nowMs
    return saw
  }

  /**
   * True if this update is to remove a session's expiry. A user who is online does so shortly
   * before it is due, and the edits of those who are offline then arrive late.
   */
  #removesExpiryOf(session: EntryAddress): boolean {
    const [first] = this.#scene.edits.at(session)
    if (!isSession(session) || first === undefined) return false
    return (
      this.device.outage === undefined && first.expiresAtMs - this.#scene.nowMs < renewsWithinMs
    )
  }

  /**
   * The first value of an entry states all its registers. An update that leaves one at its default
   * would not state it.
   */
  #firstChange({ number, list, kind }: Edit): Change {
    const registers = {
      title: `t${number}`,
      done: kind === 'update' || this.#random.below(2) === 0
    }
    return list === 'carts'
      ? { ...registers, amount: amountOf(number), addToCount: firstCountOf(number) }
      : { ...registers, amount: 0 }
  }

  #begin(place: EntryAddress, kind: Edit['kind']): Edit {
    const { tab } = this
    const edit = this.#scene.edits.add(tab.author, place, kind, this.#scene.nowMs)
    if (kind !== 'update')
      edit.saw = new Set(tab.screensOf(place).flatMap(screen => screen.editsAt(place)))
    return edit
  }

  /**
   * Makes an edit's call, and records its outcome in the model. `isPlain` is false for a journalled
   * call, which has a request id.
   */
  #call(page: Page, edit: Edit, call: Call, isPlain = true): void {
    const scene = this.#scene
    const { name } = this.tab
    scene.trace(name, () => `calls ${edit.kind} #${edit.number} of ${keyOf(edit)}`)
    const ended = (result: string, outcome: Edit['outcome']): void => {
      if (edit.kind !== 'update') edit.madeAtMs = scene.nowMs
      if (!page.isAlive) return
      const isRepeated = edit.outcome !== 'under way'
      this.#forget(edit)
      this.hasFailedToRepeat ||= isRepeated && result.startsWith('ERR_')
      // The failure of a repeated call says nothing about the first one, and an edit may be listed
      // as refused before its call ends.
      if (!isRepeated || (outcome === 'accepted' && edit.outcome !== 'refused'))
        edit.outcome = outcome
      scene.count(`${edit.kind} ${result}`)
      scene.trace(name, () => `${result}: ${describeEdit(edit)}`)
    }
    const answered = (result: Awaited<ReturnType<Call>>): void => {
      ended(result === undefined ? 'left alone' : 'ok', result === undefined ? 'void' : 'accepted')
      if (page.isAlive && result?.durable === true)
        this.#checks.confirmed([edit], 'its call says that it is durable')
    }
    const failed = (error: unknown): void => {
      if (!isStoreError(error)) throw error
      if (error.outcome === 'none') edit.wasWithdrawn = true
      ended(error.code, error.outcome === 'none' ? 'void' : 'in doubt')
      // The second version converts `amount`, so a page of the first must not edit it after that.
      const isOldAppStopped =
        page.version === 1 &&
        error.code === 'ERR_STORE_VERSION' &&
        error.details['field'] === 'amount' &&
        error.outcome === 'none'
      if (page.isAlive && !isOldAppStopped) this.#checks.failed(this.device, edit, error)
    }
    if (isPlain) this.#checks.called(this.device, this.tab, page, edit)
    scene.cluster.time.watch(call(page).then(answered, failed))
  }

  #replayJournal(page: Page): void {
    this.hasFailedToRepeat = false
    for (const [edit, call] of this.#journal) {
      edit.isBeingRepeated =
        this.#scene.nowMs - edit.calledAtMs < repeatsWithinMs && edit.outcome !== 'refused'
      if (edit.isBeingRepeated) this.#call(page, edit, call, false)
      else this.#forget(edit)
    }
  }

  #forget(edit: Edit): void {
    this.#journal.delete(edit)
    edit.isBeingRepeated = false
  }
}

/**
 * True for the two offers that are put once and then only updated, so that they often outlive their
 * first expiry.
 */
function isSession({ list, id }: EntryAddress): boolean {
  return list === 'offers' && (id === sharedId(1) || id === sharedId(2))
}
