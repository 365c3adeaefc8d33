/**
 * Says on whose behalf a back end or a command writes, for histories and hooks. `AsyncLocalStorage`
 * carries the author through each `await`, so an app need not pass it to each write.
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
}

interface Scope {
  author: Author | undefined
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
  const scopes = (shared[scopesKey] ??= createScopes())
  const scope = { author }
  // The author is cleared when `work` ends. A timer or a connection that `work` has opened inherits
  // this scope, and may later write for somebody else, which must not count as this author's write.
  return scopes?.run(scope, work).finally(() => (scope.author = undefined)) ?? work()
}
