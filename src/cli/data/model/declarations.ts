/**
 * Extracts the collections that an app's module declares, for `--model`: from a result of
 * `defineModel`, or from an export `collections`.
 */
import {
  checkedKey,
  checkedRules,
  type AppRules,
  type CheckedRules
} from '../../../app/model/rules.ts'
import type { CollectionOptions } from '../../../store/api/collections.ts'

/** A collection, with the options that the app opens it with. They hold for all its scopes. */
export interface Declaration {
  readonly name: string
  /** True if all its entries lie in scopes, as with a collection that each team has. */
  readonly hasOnlyScopes: boolean
  readonly options: CollectionOptions<unknown>
}

/** The results of `defineModel`, under any names. */
export function modelsIn(exports: object): readonly CheckedRules[] {
  const all = Object.values(exports).map(
    value => Reflect.get(Object(value), checkedKey) as CheckedRules | undefined
  )
  return [...new Set(all)].filter(rules => rules !== undefined)
}

export function declaredBy({ model }: CheckedRules): readonly Declaration[] {
  return [...(model?.plainOptions() ?? [])].map(([name, options]) => ({
    name,
    hasOnlyScopes: model?.collections.get(name)?.audience !== 'public',
    options
  }))
}

/** An export `collections` has the form that `dynamesh start --http-collections` takes. */
export function listedIn(exports: object): readonly Declaration[] {
  const collections = Object(Reflect.get(exports, 'collections')) as object
  return Object.entries(collections).flatMap(([name, options]: [string, unknown]) =>
    isOptions(options) ? { name, hasOnlyScopes: false, options } : []
  )
}

/**
 * Finds the result of `defineTeams` among the exports, whatever its name. That result is a plain
 * object without a mark. So this looks for an export with a field `roles`, then `private`, then
 * `public`, and returns the first one that `checkedRules` accepts.
 */
export function rulesIn(exports: object): CheckedRules | undefined {
  for (const section of ['roles', 'private', 'public'])
    for (const value of Object.values(exports))
      try {
        if (section in Object(value)) return checkedRules(value as AppRules)
      } catch {
        // The export has a field of that name, but is something else.
      }
  return undefined
}

function isOptions(options: unknown): options is CollectionOptions<unknown> {
  return 'of' in Object(options) || 'codec' in Object(options)
}
