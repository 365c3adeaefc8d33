/**
 * Follows the change feeds of a materialized view's input lists (*sources*) and output lists
 * (*targets*). Whenever the feeds cannot tell which rows are stale, this file requests a scan: a
 * *rebuild* at full speed, or a throttled *scrub*. `README.md` has the table of cases.
 *
 * A *scope* is one list of a collection, such as a team's. The view's options `fromGroups` and
 * `intoGroups` say which scopes it reads and writes. Each is an array of names, or a live list with
 * an entry for each scope, such as the list of all teams. A scope is *named* while such an option
 * includes it (`named-scopes.ts`). The app's function also gets that entry, for example to see a
 * team's members, so rows can depend on it.
 *
 * A *row* is an output entry of the view. A *subscope* is a list nested in a scope, such as
 * `2027-03` in a team. The *checkpoint* is the stored position of each feed and scan, from which
 * the next start resumes.
 */
import type { CollectionChanges } from '../../store/api/changes.ts'
import { hashOf } from '../model/ids.ts'
import { ChangeFeed } from './change-feed.ts'
import type { Checkpoint, ListPosition } from './checkpoint.ts'
import { digestOf } from './digest.ts'
import type { Lifetime } from './lifetime.ts'
import { NamedScopes } from './named-scopes.ts'
import { Scans, type ScanKind, type ScannedPage } from './scans.ts'
import type { Lists } from './types.ts'
import { ownList, prefixOf, sourceList, targetList, type SourcePath, type View } from './view.ts'

interface Followed {
  readonly list: Lists<unknown>
  readonly feed: ChangeFeed<unknown>
  /** The list's name in the checkpoint. */
  readonly key: string
}

export interface Source extends Followed {
  readonly kind: 'source'
  /** The source's scope, followed by its subscopes, as in `['firm', '2027-03']`. */
  readonly path: SourcePath
  /** What the ids of this source's rows begin with. */
  readonly prefix: string
  /**
   * The entry of `fromGroups` that names the source's scope, with its digest, by which a change of
   * that entry is noticed. It is `undefined` once the scope is no longer named. A last scan then
   * deletes the scope's rows.
   */
  naming: { readonly entry: unknown; readonly digest: string } | undefined
}

export interface Target extends Followed {
  readonly kind: 'target'
  readonly scope: string
}

export type FollowedList = Source | Target

interface Handlers {
  changed(list: FollowedList, page: CollectionChanges<unknown>): Promise<void>
  /** Called when a feed has skipped the changes since that time. */
  missed(source: Source, sinceMs: number): void
  scanPage(list: FollowedList, from: Uint8Array | undefined): Promise<ScannedPage>
}

/**
 * Hashes a scope into one of 1,296 buckets (two digits in base 36). Two scopes in one bucket only
 * cost a needless scan.
 */
const bucketOf = (scope: string): string => hashOf(scope).slice(-2)

export class FollowedLists {
  readonly scans: Scans<FollowedList>
  readonly targets: Map<string, Target> = new Map()
  /**
   * A counter that rises whenever rows may have become wrong without a change in a feed.
   * `reconciler.ts` trusts its last result for a row only while this counter is unchanged.
   */
  epoch = 0
  readonly #lifetime: Lifetime
  readonly #view: View
  readonly #handlers: Handlers
  /** The sources by scope, and then by the prefix of their rows' ids. */
  readonly #sources = new Map<string, Map<string, Source>>()
  #fromGroups: NamedScopes | undefined
  #intoGroups: NamedScopes | undefined
  /** The positions of the checkpoint whose lists are not open yet. */
  #unopenedPositions = new Map<string, ListPosition>()
  /** The buckets of the scopes for which a row was left out (see `omit`). */
  #omittedBuckets = new Set<string>()

  constructor(lifetime: Lifetime, view: View, handlers: Handlers) {
    this.#lifetime = lifetime
    this.#view = view
    this.#handlers = handlers
    this.scans = new Scans(lifetime, {
      scanPage: (list, from) => handlers.scanPage(list, from),
      finished: list => this.#dropIfUnnamed(list)
    })
    lifetime.signal.addEventListener('abort', () => {
      for (const feed of this.feeds) feed.close()
    })
  }

  get all(): readonly FollowedList[] {
    const sources = [...this.#sources.values()].flatMap(ofScope => [...ofScope.values()])
    return [...sources, ...this.targets.values()]
  }

  get feeds(): readonly ChangeFeed<unknown>[] {
    return [this.#fromGroups, this.#intoGroups, ...this.all].flatMap(each => each?.feed ?? [])
  }

  open(checkpoint: Checkpoint | undefined): void {
    const { fromGroups = [ownList], intoGroups = [ownList], listTargets } = this.#view
    const lifetime = this.#lifetime
    this.#unopenedPositions = new Map(Object.entries(checkpoint?.lists ?? {}))
    this.#omittedBuckets = new Set(checkpoint?.omitted)
    this.#fromGroups = new NamedScopes(lifetime, fromGroups, scope =>
      this.#onSourceScopeChange(scope)
    )
    for (const scope of this.#fromGroups.entries.keys()) this.#onSourceScopeChange(scope)
    // A view into a private collection has a target for each user. It has `listTargets` instead of
    // `intoGroups`, and opens each target on first use (`target`).
    if (listTargets !== undefined) return
    this.#intoGroups = new NamedScopes(lifetime, intoGroups, scope =>
      this.#onTargetScopeChange(scope)
    )
    for (const scope of this.#intoGroups.entries.keys()) this.#onTargetScopeChange(scope)
  }

  /**
   * Resolves when it is known which scopes are named. Await it before checking a row, or a team
   * that is not loaded yet would look removed, and lose its rows.
   */
  scopesKnown(): Promise<void> {
    return this.#lifetime.until(
      () => this.#fromGroups?.isCurrent === true && this.#intoGroups?.isCurrent !== false
    )
  }

  /**
   * Call this once all lists are open. A list that the checkpoint has, but that was not opened, has
   * vanished from the view since the checkpoint was saved. A vanished source may have left rows
   * behind, which a scan of the targets finds. If a target has vanished, the sources are scrubbed,
   * which computes again which rows should exist, and in which targets.
   */
  scanForVanished(): void {
    const kinds = new Set([...this.#unopenedPositions.values()].map(({ kind }) => kind))
    this.#unopenedPositions.clear()
    if (kinds.has('source')) this.scanAll('target', 'rebuild')
    if (kinds.has('target')) this.scanAll('source', 'scrub')
  }

  scanAll(side: FollowedList['kind'] | 'both', kind: ScanKind): void {
    for (const list of this.all) if (side === 'both' || list.kind === side) this.scan(list, kind)
  }

  scan(list: FollowedList, kind: ScanKind): void {
    if (list.kind === 'source') this.epoch += 1
    // If the list's feed has no cursor yet, a write during the scan could be missed by the scan,
    // which has passed its entry, and by the feed, which begins later. That feed requests a scan
    // itself once it has a cursor (`#onFeedSkipped`).
    if (list.feed.cursor !== undefined) this.scans.request(list, kind)
  }

  /** The followed source list, if its scope is named. A new subscope is followed from now on. */
  source(path: SourcePath): Source | undefined {
    const ofScope = this.#sources.get(path[0])
    const naming = ofScope?.get(prefixOf(this.#view, [path[0]]))?.naming
    if (naming === undefined) return undefined
    return ofScope?.get(prefixOf(this.#view, path)) ?? this.#openSource(path, naming)
  }

  /** The followed target list, if this view writes that scope. */
  target(scope: string): Target | undefined {
    const known = this.targets.get(scope)
    return known ?? (this.#view.listTargets === undefined ? undefined : this.#openTarget(scope))
  }

  /**
   * Records that a row was left out, because its scope is not named. If the scope is named later,
   * the sources are scanned.
   */
  omit(scope: string): void {
    this.#omittedBuckets.add(bucketOf(scope))
  }

  positions(): Pick<Checkpoint, 'lists' | 'omitted'> {
    // If `fromGroups` is encrypted, the digests of its entries are not stored. A server could
    // otherwise check a guess of an entry's content against its digest.
    const isEncrypted = 'isEncrypted' in (this.#view.fromGroups ?? {})
    const lists: Record<string, ListPosition> = {}
    for (const list of this.all)
      lists[list.key] = {
        kind: list.kind,
        cursor: list.feed.cursor,
        entry: list.kind === 'source' && !isEncrypted ? list.naming?.digest : undefined,
        scan: this.scans.stateOf(list)
      }
    return { lists, omitted: [...this.#omittedBuckets] }
  }

  /**
   * Called when a scope's entry in `fromGroups` has come, changed or gone. The scope's rows may
   * depend on that entry, so its sources are rebuilt.
   */
  #onSourceScopeChange(scope: string): void {
    const entries = this.#fromGroups?.entries
    const entry = entries?.get(scope)
    const naming = entries?.has(scope) === true ? { entry, digest: digestOf(entry) } : undefined
    for (const source of [...(this.#sources.get(scope)?.values() ?? [])]) {
      if (source.naming?.digest === naming?.digest) continue
      // The scope had stopped being named, and its feed was closed. It is named again before its
      // last scan has ended, so it is opened anew.
      if (source.naming === undefined) this.#openSource(source.path, naming)
      else {
        source.naming = naming
        this.epoch += 1
        this.scans.request(source, 'rebuild')
        if (naming === undefined) source.feed.close()
      }
    }
    if (naming !== undefined && this.source([scope]) === undefined)
      this.#openSource([scope], naming)
  }

  /** Called when a scope's entry in `intoGroups` has come, changed or gone. */
  #onTargetScopeChange(scope: string): void {
    const known = this.targets.get(scope)
    if (this.#intoGroups?.entries.has(scope) === true) {
      if (known === undefined) this.#openTarget(scope)
    } else if (known !== undefined) {
      known.feed.close()
      this.targets.delete(scope)
      this.omit(scope)
    }
  }

  #openSource(path: SourcePath, naming: Source['naming']): Source {
    const prefix = prefixOf(this.#view, path)
    const { saved, ...followed } = this.#follow(sourceList(this.#view, path), () => source)
    const source: Source = { ...followed, kind: 'source', path, prefix, naming }
    const ofScope = this.#sources.get(path[0]) ?? new Map<string, Source>()
    this.#sources.set(path[0], ofScope.set(prefix, source))
    if (saved?.scan !== undefined) this.scans.resume(source, saved.scan)
    // The scope is new, or its entry in `fromGroups` has changed since the checkpoint.
    if (saved?.entry !== naming?.digest) this.scan(source, 'rebuild')
    return source
  }

  #openTarget(scope: string): Target {
    const { saved, ...followed } = this.#follow(targetList(this.#view, scope), () => target)
    const target: Target = { ...followed, kind: 'target', scope }
    this.targets.set(scope, target)
    if (saved?.scan !== undefined) this.scans.resume(target, saved.scan)
    return target
  }

  #follow(
    list: Lists<unknown>,
    self: () => FollowedList
  ): Followed & { readonly saved: ListPosition | undefined } {
    const key = hashOf(list.list)
    const saved = this.#unopenedPositions.get(key)
    this.#unopenedPositions.delete(key)
    const feed = new ChangeFeed(this.#lifetime, list, saved?.cursor, {
      handle: page => this.#handlers.changed(self(), page),
      skipped: reason => this.#onFeedSkipped(self(), reason)
    })
    return { list, feed, key, saved }
  }

  /**
   * A feed has jumped to the present, because it had no cursor (`'new'`) or one of no use
   * (`'reset'`). Scanning its list finds the entries that exist, but not those that were deleted
   * meanwhile. The leftover rows of a deleted source entry are found only by scanning the targets.
   * A row that was wrongly deleted is found only by scanning the sources.
   */
  #onFeedSkipped(list: FollowedList, reason: 'new' | 'reset'): void {
    this.scan(list, 'rebuild')
    if (list.kind === 'source') {
      this.#handlers.missed(list, list.feed.currentAtMs ?? this.#lifetime.startedAtMs)
      if (reason === 'reset') this.scanAll('target', 'scrub')
      return
    }
    // A new target lacks rows only if some were left out while its scope was not named.
    if (reason === 'new' && !this.#omittedBuckets.has(bucketOf(list.scope))) return
    // With `keepsScope`, a row lies in the same scope as its source, so only that scope's sources
    // can have rows for this target.
    const { keepsScope = false } = this.#view
    for (const source of this.all)
      if (source.kind === 'source' && (!keepsScope || source.path[0] === list.scope))
        this.scan(source, 'rebuild')
    // The sources that are not open yet need that scan too. Clearing their saved digest makes
    // `#openSource` request it.
    for (const [key, saved] of this.#unopenedPositions)
      this.#unopenedPositions.set(key, { ...saved, entry: undefined })
  }

  /** Forgets a source whose scope is no longer named, once its last scan has deleted its rows. */
  #dropIfUnnamed(list: FollowedList): void {
    if (list.kind === 'target' || list.naming !== undefined) return
    const ofScope = this.#sources.get(list.path[0])
    if (ofScope?.get(list.prefix) === list) ofScope.delete(list.prefix)
    if (ofScope?.size === 0) this.#sources.delete(list.path[0])
  }
}
