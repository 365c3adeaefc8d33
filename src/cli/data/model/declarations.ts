/**
 * Extracts the collections that an app's module declares, for `--model`: from a result of
 * `defineModel`, or from an export `collections`.
 */
import { checkedKey, type CheckedRules } from '../../../app/model/rules.ts'
import type { CollectionOptions } from '../../../store/api/collections.ts'

/** A collection, or some of its scopes, with the options that the app opens it with. */
export interface Declaration {
  /** The name of the export, for messages. */
  readonly source: string
  /** The collection's name and its scopes. `anyText` stands for any scope. */
  readonly parts: readonly string[]
  readonly options: CollectionOptions<unknown>
}

/** The wildcard for any scope. No name of an app has this character. */
export const anyText = '\u{10FFFF}'

/** The results of `defineModel`, under any names. */
export function modelsIn(exports: object): readonly CheckedRules[] {
  const all = Object.values(exports).map(
    value => Reflect.get(Object(value), checkedKey) as CheckedRules | undefined
  )
  return [...new Set(all)].filter(rules => rules !== undefined)
}

export function declaredBy({ model }: CheckedRules): readonly Declaration[] {
  return [...(model?.plainOptions() ?? [])].map(([name, options]) => ({
    source: 'model',
    parts: model?.collections.get(name)?.audience === 'public' ? [name] : [name, anyText],
    options
  }))
}

/** An export `collections` has the form that `dynamesh start --http-collections` takes. */
export function listedIn(exports: object): readonly Declaration[] {
  const collections = Object(Reflect.get(exports, 'collections')) as object
  return Object.entries(collections).flatMap(([name, options]: [string, unknown]) =>
    isOptions(options) ? { source: 'collections', parts: [name], options } : []
  )
}

export function isOptions(options: unknown): options is CollectionOptions<unknown> {
  return 'of' in Object(options) || 'codec' in Object(options)
}
