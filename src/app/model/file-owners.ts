/**
 * Says whose a file is. A file is added to a *group*, which is named like a list of the model. So
 * it has the same *owner* as that list: a team, a user, or everyone.
 */
import { groupOf, nameOf } from '../../files/reference.ts'
import type { CheckedCollection, CheckedModel } from './checked-model.ts'

type Collections = CheckedModel['collections']

export interface Owner {
  readonly audience: CheckedCollection['audience']
  /** The team or the user, escaped as in the name of a list. It is empty for everyone. */
  readonly scope: string
}

function ownerOfList(collections: Collections, list: string): Owner | undefined {
  // The name is `COLLECTION:SCOPE`, and may go on after a `:` or a `/` that is not escaped.
  const [, name = '', scope = ''] = /^([^:/]*)(?::((?:\\.|[^:/])*))?/s.exec(list) ?? []
  const audience = collections.get(name)?.audience
  return audience && { audience, scope: audience === 'public' ? '' : scope }
}

/** It is `undefined` if the file's group is not named after a collection of the model. */
export const ownerOfFile = (collections: Collections, path: string): Owner | undefined =>
  ownerOfList(collections, nameOf(groupOf(path)) ?? '')
