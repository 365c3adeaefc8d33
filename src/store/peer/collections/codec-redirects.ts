/**
 * Plans the redirect of a codec's write that a server has refused because its entry has moved
 * (`redirects.ts`). Ben's edit becomes a sibling at the entry's *home*, as a stored late edit does
 * (`codec-repairs.ts`). If the refused write is the tombstone of his own move, his device joins his
 * copy with what that move has missed.
 *
 * Any writer of the source can forge the forwarding address, which alone says where a codec's value
 * has gone. So Ben's device never takes a value from a key to which somebody else's address leads.
 */
import { codecMovesIn } from '../../../dynamo/core/codec-moves.ts'
import { isMoveTombstone, supersedeCommonWrite } from '../../../dynamo/core/move-traces.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import { supersededBy } from '../../../dynamo/core/versions/puts.ts'
import type { Sibling } from '../../../dynamo/core/versions/record.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { MovedWrite } from '../../sync/outbox/moved-writes.ts'
import { isProvisional } from '../../sync/outbox/provisional-actor.ts'
import type { BatchDependencies } from './batch.ts'
import type { CodecSite, Copy } from './codec-entries.ts'
import { CodecRepairs, latestFirst, removalOf, valueOf } from './codec-repairs.ts'
import { arrived, cannotFollow, resend, type Redirect, type Redirects } from './redirects.ts'
import { codecMovesTo, movesFrom, RepairRights } from './repair-rights.ts'
import { storedAs, unlessRefused, type Repair } from './repair.ts'

export class CodecRedirects implements Redirects<CodecSite> {
  readonly #sites: readonly CodecSite[]
  readonly #repairs: CodecRepairs
  readonly #rights: RepairRights

  constructor(dependencies: BatchDependencies, sites: readonly CodecSite[]) {
    this.#sites = sites
    this.#repairs = new CodecRepairs(dependencies, sites.map(withRefusedWrites))
    this.#rights = new RepairRights(dependencies.engineLink)
  }

  of(site: CodecSite, write: MovedWrite): Redirect {
    const { value, isMove } = write.sibling
    if (value === undefined) return isMove ? this.#ofMove(site, write) : resend
    return write.isSuperseded ? arrived : this.#ofEdit(site, write, value)
  }

  #ofEdit(site: CodecSite, write: MovedWrite, value: Uint8Array): Redirect {
    const { sibling } = write
    const copies = this.#copiesOfEdit(site, write)
      .map(each => withoutLeaving(each, sibling.writerReplica))
      .filter(each => !isAt(site, each) && each.values.length > 0)
    const home = copies.find(each => this.#mayFollow(site, sibling, each))
    // The write is not stored, so what goes at its key are the values that it would have superseded.
    const seen = valuesSupersededBy(site, [write])
    const isBack = home === undefined && followsOwnMove(site, write)
    // The moved entry has been deleted, and an edit wins over a delete. Or this device has moved it
    // away and back, and the redirect of that first move will join the copies.
    if (copies.length === 0 || isBack) {
      const replaces = isBack ? seen : []
      const repair = [{ site, replaces, value, expiresAtMs: keptExpiryMs([sibling]) }]
      return { repair, result: 'arrived', foundNoHome: true }
    }
    if (home === undefined) return cannotFollow
    const isLateEdit = !this.#repairs.entries.isArrival(site.path, sibling.requestId)
    const put = this.#repairs.carry({ site, sibling, isLateEdit }, home)
    if (put && !home.site.mayWrite) return cannotFollow
    const removal = seen.length === 0 ? [] : [removalOf(site, seen, home)]
    return { repair: put ? [put, ...removal] : removal, result: 'arrived' }
  }

  /**
   * The past of a write that was never stored may be out of order, or lack a link. The tombstones
   * that it has missed then tell its entry, unless it replaces a value that is still at its key.
   */
  #copiesOfEdit(site: CodecSite, write: MovedWrite): readonly Copy[] {
    const copies = this.#copiesOf(site, write.sibling.requestId)
    if (copies.length > 0 || valuesSupersededBy(site, [write]).length > 0) return copies
    const ofMoves = site.stored
      .filter(each => isMoveTombstone(each) && supersedeCommonWrite(each, write.stored))
      .map(({ request }) => this.#copiesOf(site, request))
    return ofMoves.every(each => each.length > 0) ? (ofMoves[0] ?? []) : []
  }

  /**
   * Joins the copy that this device's move has made with what that move has missed. The first of
   * these that this user may do is done:
   *
   * 1. If the move has missed only edits, they move onto the own copy.
   * 2. The own copy moves onto the other, if nobody else has edited it.
   * 3. The own copy goes, and `peer.refused()` lists its value.
   */
  #ofMove(source: CodecSite, write: MovedWrite): Redirect {
    const { sibling } = write
    const id = sibling.requestId
    // Two servers have each taken one of two moves. Their devices must not give way to each other.
    if (source.stored.some(({ request }) => request === id)) return arrived
    const copies = this.#copiesOf(source, id)
    const own = this.#ownCopy(source, id)
    const edits = missedValues(source, write, copies)
    const rivals = copies.filter(each => !isAt(source, each) && each.site !== own?.site)
    // A third mover's copy counts only if the writer of a stored move has written its key too.
    const rival = rivals.find(each => this.#mayFollow(source, sibling, each))
    const other = rival ?? edits
    if (own === undefined || other === undefined) {
      // A tombstone beside a value would make each edit of that value a late one.
      const isDue =
        valuesSupersededBy(source, [write]).length > 0 || !source.siblings.some(each => each.value)
      return { ...(isDue ? resend : arrived), ...(own && { foundNoHome: true }) }
    }
    const mayTakeEdits = rival === undefined && isOnOwnRoute(source, own)
    const repair =
      (mayTakeEdits
        ? this.#moveOnto(other, own, valuesSupersededBy(source, [write]))
        : undefined) ?? (this.#isOnlyWriter(own) ? this.#moveOnto(own, other, []) : undefined)
    return repair === undefined ? this.takeBack(source, id) : { repair }
  }

  /**
   * A batch has one write of a key, so the values go one at a time, the latest first. With the last
   * of them, one delete takes them all, and `alsoDeleted`. A server would refuse it if it left one.
   */
  #moveOnto(
    { site, values }: Copy,
    target: Copy,
    alsoDeleted: readonly SiblingInfo[]
  ): Repair | undefined {
    // A value that has gone ahead has no address yet, which would tell that it is of this entry.
    const home = { ...target, values: target.site.siblings.filter(({ value }) => value) }
    const isLateEdit = site.moved.some(({ sibling }) => sibling.isMove)
    return unlessRefused(() => {
      const removal = removalOf(site, [...values, ...alsoDeleted], target)
      const mayGiveWay = this.#isOfUnfinishedMove(target)
      const [put, further] = latestFirst(values).flatMap(sibling => {
        const stray = { site, sibling, isLateEdit }
        const write = this.#repairs.carry(stray, home)
        return write ?? (mayGiveWay ? this.#repairs.renewal(stray, home) : undefined) ?? []
      })
      if (!site.mayWrite || (put && !home.site.mayWrite)) return undefined
      if (put === undefined) return [removal]
      return further === undefined ? [removal, put] : [put]
    })
  }

  /**
   * True if a move has made `copy`, but its tombstone is not stored. Cem's device may then be
   * deleting that copy in favour of Ben's, while Ben's device does the opposite.
   */
  #isOfUnfinishedMove(copy: Copy): boolean {
    return this.#sites.some(source =>
      codecMovesIn(source.address).some(
        ({ tombstone }) =>
          movesFrom(source, [tombstone]).length === 0 &&
          JSON.stringify(this.#repairs.entries.endOf(source.path, tombstone)) ===
            JSON.stringify(copy.site.path)
      )
    )
  }

  takeBack(source: CodecSite, id: string): Redirect {
    const own = this.#ownCopy(source, id)
    const plan = ({ site, values }: Copy): Redirect | undefined => {
      const [only, other] = values
      if (only === undefined || other !== undefined || !this.#rights.isOwn(site, only))
        return undefined
      site.format.check?.(values)
      const { value } = this.#repairs.put(source, valueOf(site, only), [], 0)
      return { repair: [{ site, replaces: values }], result: { ...cannotFollow.result, value } }
    }
    return (own && unlessRefused(() => plan(own))) ?? cannotFollow
  }

  /** A tombstone of this device is left by its own step 1. */
  unknownMovesFrom(source: CodecSite, { stored, sibling }: MovedWrite): readonly Sibling[] {
    return source.stored.filter(
      each =>
        isMoveTombstone(each) &&
        !each.request.startsWith(sibling.writerReplica) &&
        supersedeCommonWrite(each, stored) &&
        stored.superseded.every(({ request }) => request !== each.request)
    )
  }

  /** The closed move of a codec's value never leaves an address. */
  hasOnlyOwnAddresses(): boolean {
    return true
  }

  #copiesOf({ path }: CodecSite, request: string): readonly Copy[] {
    return this.#repairs.entries.copiesOf(path, request)
  }

  /** The copy that this device's move `id` has made, which others may have edited since. */
  #ownCopy(source: CodecSite, id: string): Copy | undefined {
    const copies = this.#copiesOf(source, id).filter(each => !isAt(source, each))
    const end = this.#repairs.entries.endOf(source.path, id)
    return copies.find(({ site }) => JSON.stringify(site.path) === JSON.stringify(end))
  }

  #isOnlyWriter({ site, values }: Copy): boolean {
    const isArrival = (request: string): boolean =>
      this.#repairs.entries.isArrival(site.path, request)
    return values.every(each => this.#rights.isOnlyWriter(site, each, isArrival))
  }

  /** True if a stored move leads to `home`, and all that `write` is built on was stored before it. */
  #mayFollow(source: CodecSite, write: SiblingInfo, home: Copy): boolean {
    const stored = this.#sites.find(site => isAt(site, home)) as CodecSite
    return this.#rights.isOwnEdit(source, write, codecMovesTo(stored, source, this.#sites))
  }
}

const isAt = ({ path }: CodecSite, { site }: Copy): boolean => site.path === path

/** True if `write` was made on top of this device's move from `site`, which is not stored yet. */
const followsOwnMove = ({ address }: CodecSite, { stored }: MovedWrite): boolean =>
  codecMovesIn(address).some(({ tombstone }) =>
    stored.superseded.some(({ request, dot }) => request === tombstone && isProvisional(dot))
  )

/**
 * Leaves out the values that a move of this device is about to delete. The put of that move may be
 * the very write that was refused, which must not be dropped because its source has an equal value.
 */
function withoutLeaving({ site, values }: Copy, device: string): Copy {
  const taken = codecMovesIn(site.address).flatMap(({ tombstone, took }) =>
    tombstone.startsWith(device) ? took : []
  )
  return { site, values: values.filter(({ requestId }) => !taken.includes(requestId)) }
}

/**
 * The values at its source that a move would have taken along, had it seen them. Those are all but
 * the next entry of that id, which has replaced the tombstone of another move.
 */
function missedValues(
  source: CodecSite,
  move: MovedWrite,
  copies: readonly Copy[]
): Copy | undefined {
  const ofEntry = copies.find(each => isAt(source, each))?.values ?? []
  const taken = valuesSupersededBy(source, source.moved)
  const unseenMoves = codecMovesIn(source.address)
    .map(({ tombstone }) => tombstone)
    .filter(id => move.stored.superseded.every(({ request }) => request !== id))
  const isNextEntry = (value: SiblingInfo): boolean =>
    storedAs(source, value)?.superseded.some(({ request }) => unseenMoves.includes(request)) !==
    false
  const values = source.siblings.filter(
    each => each.value && !taken.includes(each) && (ofEntry.includes(each) || !isNextEntry(each))
  )
  return values.length === 0 ? undefined : { site: source, values }
}

const isOnOwnRoute = ({ ownRoute = [] }: CodecSite, { site }: Copy): boolean =>
  ownRoute.includes(JSON.stringify(site.path))

/** The stored values that these refused writes would have superseded. */
function valuesSupersededBy(
  site: CodecSite,
  writes: readonly MovedWrite[]
): readonly SiblingInfo[] {
  const seen = writes.flatMap(({ context, stored }) =>
    supersededBy(site.stored, context, stored.superseded)
  )
  return site.siblings.filter(
    ({ value, requestId }) =>
      value !== undefined && seen.some(({ request }) => request === requestId)
  )
}

/** The site without the values that its refused writes have replaced, and with those writes' pasts. */
function withRefusedWrites(site: CodecSite): CodecSite {
  const replaced = valuesSupersededBy(site, site.moved)
  return {
    ...site,
    siblings: site.siblings.filter(each => !replaced.includes(each)),
    stored: [...site.stored, ...site.moved.map(({ stored }) => stored)]
  }
}
