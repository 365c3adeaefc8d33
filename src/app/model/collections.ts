/**
 * Opens the collections of an app's model on one peer, grouped by team, by user, and for everyone.
 * Each collection validates a write when it is called, as the server will later.
 *
 * A collection stores one list for each *scope*, which is a team or a user. A public collection has
 * no scope.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Collection, CollectionOptions } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { listOf, userGroup } from './ids.ts'
import { checkedRules, type AppRules } from './rules.ts'
import type { CheckedCollection, CheckedModel, OpenModel } from './checked-model.ts'
import { optionsOf } from './entry-check.ts'
import type { Asking, ModelCollections } from './types.ts'

type Keys = Parameters<NonNullable<CheckedCollection['encrypted']>>[1]

/**
 * The size of the cache of opened scopes. It is meant to hold all teams of any one user. A back end
 * may use any number of scopes, and simply opens one again that has left the cache.
 */
const scopesMax = 1024

/**
 * Returns the typed collections of a model, for a back end or for any code that has a peer. In a
 * page they are those of `useTeams`. Throws `ERR_OPTIONS`.
 *
 * @example const { jobs: ofOffice } = collectionsOf(peer, model).team('office')
 */
export function collectionsOf<Rules extends AppRules & { readonly collections: object }>(
  peer: Peer,
  model: Rules
): ModelCollections<Rules> {
  const checked = checkedRules(model).model
  if (checked === undefined || typeof (Object(peer) as Partial<Peer>).collection !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      'collectionsOf needs a peer, and the result of defineModel.'
    )
  return checked.open(peer) as unknown as ModelCollections<Rules>
}

export function openModel(collections: CheckedModel['collections'], peer: Peer): OpenModel {
  const scopes = new RecentMap<string, object>(scopesMax)
  // A page may add a file to an encrypted list before it has opened that list with its keys.
  const hooks = hooksOf(peer)
  const { isEncrypted } = hooks
  hooks.isEncrypted = list =>
    collections.get(list.split(':')[0] ?? '')?.encrypted !== undefined ||
    isEncrypted?.(list) === true

  /**
   * Returns an object with a lazy getter for each collection, so that a page with 100 teams opens
   * only the collections that it shows.
   */
  function scopeOf(audience: CheckedCollection['audience'] | 'all', scope?: string): object {
    const known = scopes.get(`${audience}:${scope}`)
    if (known !== undefined) return known
    const all = {}
    for (const collection of collections.values()) {
      if (audience !== 'all' && collection.audience !== audience) continue
      let opened: object | undefined
      const get = (): object => (opened ??= open(collection, scope))
      Object.defineProperty(all, collection.name, { get, enumerable: true })
    }
    scopes.set(`${audience}:${scope}`, all)
    return all
  }

  function open(collection: CheckedCollection, scope: string | undefined): object {
    const { name, audience, encrypted } = collection
    const team = audience === 'team' ? scope : undefined
    // `can` tells a page whether its user may do something. `model.page` describes that user. A
    // back end has none, and may do everything.
    const can: Asking<unknown>['can'] = (verb, entry, field) =>
      model.page?.can(team, name, { verb, entry, field }) ?? true
    const options = optionsOf(
      collection,
      () => model.page && { ...model.page, peerId: peer.peerId },
      collections
    )
    // Shared text (Yjs) has no options and no collection, so the app gets only the name of its
    // list.
    if (options === undefined)
      return { list: scope === undefined ? name : listOf(name, scope), can }
    const openWith = (more?: CollectionOptions<unknown>): object => {
      const whole: Collection<unknown> = peer.collection(name, { ...options, ...more })
      return Object.assign(scope === undefined ? whole : whole.in(scope), { can })
    }
    if (encrypted === undefined) return openWith()
    // For an encrypted collection, the app gets a function that it calls with its encryption keys.
    // The encryption wraps the collection's data type (`of`), or its codec if it has no data type.
    const [option, inner] = options.of ? ['of', options.of] : ['codec', options.codec]
    return (keys: Keys) => openWith({ [option]: encrypted(inner as never, keys) })
  }

  const model: OpenModel = {
    peer,
    page: undefined,
    team: id => {
      if (typeof id === 'string') return scopeOf('team', id)
      throw new StoreError('ERR_OPTIONS', 'team needs the id of a team, as a text.')
    },
    user: user => scopeOf('private', userGroup(user)),
    everyone: scopeOf('public'),
    all: scopeOf('all')
  }
  return model
}
