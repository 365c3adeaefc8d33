/**
 * Says whose a file is. A file is added to a *group*, which is named like a list of the model. So
 * it has the same *owner* as that list: a team, a user, or everyone.
 */
import { groupOf, isPath, nameOf } from '../../files/reference.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { CheckedCollection, CheckedModel } from './checked-model.ts'

type Collections = CheckedModel['collections']

export interface Owner {
  readonly audience: CheckedCollection['audience']
  /** The team or the user, escaped as in the name of a list. It is empty for everyone. */
  readonly scope: string
}

export function ownerOfList(collections: Collections, list: string): Owner | undefined {
  // The name is `COLLECTION:SCOPE`, and may go on after a `:` or a `/` that is not escaped.
  const [, name = '', scope = ''] = /^([^:/]*)(?::((?:\\.|[^:/])*))?/s.exec(list) ?? []
  const audience = collections.get(name)?.audience
  return audience && { audience, scope: audience === 'public' ? '' : scope }
}

/** It is `undefined` if the file's group is not named after a collection of the model. */
export const ownerOfFile = (collections: Collections, path: string): Owner | undefined =>
  ownerOfList(collections, nameOf(groupOf(path)) ?? '')

/**
 * The paths in `value` of files that belong to a team or a user other than the owner of `list`. A
 * `path` counts also without the rest of a reference, since that is enough to delete its file.
 */
export function foreignFilesIn(collections: Collections, list: string, value: unknown): string[] {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return []
  const found = Object.values(value).flatMap(part => foreignFilesIn(collections, list, part))
  const { path } = value as { path?: unknown }
  if (typeof path !== 'string' || !isPath(path)) return found
  const [ofFile, ofList] = [ownerOfFile(collections, path), ownerOfList(collections, list)]
  const isAllowed =
    ofFile === undefined || ofFile.audience === 'public' || isSameData(ofFile, ofList)
  return isAllowed ? found : [...found, path]
}
