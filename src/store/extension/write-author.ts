/**
 * Says on whose behalf a back end or a command writes, for histories and hooks. `AsyncLocalStorage`
 * carries the author through each `await`, so an app need not pass it to each write. It carries the
 * quorum for the reads of an action's `decide` in the same way, and the guard for the updates of a
 * function that may be retried.
 */

/** The way by which a change has reached the server. `'server'` is any other code of a back end. */
export type Via =
  | 'page'
  | 'http'
  | 'action'
  | 'hook'
  | 'job'
  | 'import'
  | 'undo'
  | 'console'
  | 'command'
  | 'expiry'
  | 'server'

export interface Author {
  /** `'erasure'` marks the deletes that erase data for good. They get no history record or hook. */
  readonly via: Via | 'erasure'
  readonly user?: string | undefined
  /** The name of the action or the job, or of the collection whose hook writes. */
  readonly name?: string | undefined
  /** How many hooks in a row have led to this write. */
  readonly depth?: number | undefined
  /** True if the write calls no hook, as with `dynamesh import --no-hooks`. It keeps its history. */
  readonly skipsHooks?: true | undefined
}

/** The options that the reads of one peer get, unless they name a quorum themselves. */
interface ReadDefaults {
  /** The peer's id. The same code may read other clusters, whose quorums differ. */
  readonly peerId: string
  readonly options: { readonly r: number; readonly sloppy: boolean }
}

type Change<Value> = (value: Value | undefined) => Value | undefined

/** Wraps the function of a collection's `update` that has no `requestId`. */
type UpdateGuard = <Value>(
  target: { readonly peer: { readonly peerId: string }; readonly list: string },
  change: Change<Value>
) => Change<Value>

interface Scope {
  guard?: UpdateGuard | undefined
  author?: Author | undefined
  reads?: ReadDefaults | undefined
}

interface Scopes {
  getStore(): Scope | undefined
  run<Result>(scope: Scope, work: () => Result): Result
}

/**
 * The `AsyncLocalStorage` is a global under this key, because bundles may have copies of this file.
 * In a browser there is no `AsyncLocalStorage`, and no author is tracked. None is needed there,
 * because a page's ticket names its user.
 */
const scopesKey = Symbol.for('dynamesh.write-author')
const shared = globalThis as {
  [scopesKey]?: Scopes | undefined
  process?: { getBuiltinModule?(name: string): unknown }
}

function createScopes(): Scopes | undefined {
  const hooks = shared.process?.getBuiltinModule?.('node:async_hooks') as
    | { readonly AsyncLocalStorage: new () => Scopes }
    | undefined
  return hooks && new hooks.AsyncLocalStorage()
}

export const currentAuthor = (): Author | undefined => shared[scopesKey]?.getStore()?.author

export function writingAs<Result>(
  author: Author | undefined,
  work: () => Promise<Result>
): Promise<Result> {
  return within({ author }, work)
}

export function readingWith<Result>(
  reads: ReadDefaults,
  work: () => Promise<Result>
): Promise<Result> {
  return within({ author: currentAuthor(), reads }, work)
}

/** Returns the `options` of a read, with the defaults of the `readingWith` that it runs in. */
export function withReadDefaults(peer: { readonly peerId: string }, options: unknown): unknown {
  const reads = shared[scopesKey]?.getStore()?.reads
  if (reads === undefined || reads.peerId !== peer.peerId) return options
  if (options === undefined) return reads.options
  if (typeof options !== 'object' || options === null) return options
  const { r, sloppy } = options as Partial<ReadDefaults['options']>
  return r === undefined && sloppy === undefined ? { ...options, ...reads.options } : options
}

export const currentUpdateGuard = (): UpdateGuard | undefined =>
  shared[scopesKey]?.getStore()?.guard

/** Runs `work` with this guard, or with none. The author stays that of the scope around it. */
export async function guardingUpdates<Result>(
  guard: UpdateGuard | undefined,
  work: () => Result
): Promise<Awaited<Result>> {
  const scopes = (shared[scopesKey] ??= createScopes())
  const scope = Object.create(scopes?.getStore() ?? null) as Scope
  scope.guard = guard
  try {
    return await (scopes ? scopes.run(scope, work) : work())
  } finally {
    scope.guard = undefined
  }
}

function within<Result>(scope: Scope, work: () => Promise<Result>): Promise<Result> {
  const scopes = (shared[scopesKey] ??= createScopes())
  // The scope is cleared when `work` ends. A timer or a connection that `work` has opened inherits
  // it, and may later write for somebody else, which must not count as this author's write.
  const clear = (): void => void (scope.author = scope.reads = undefined)
  return scopes?.run(scope, work).finally(clear) ?? work()
}
