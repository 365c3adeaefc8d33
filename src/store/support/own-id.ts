/**
 * Ownership by id. Where a user may change only her own entries, the id of such an entry ends in
 * its author's name, such as `0mjq3k8z1-9f2c4e6a8b0d~ada`.
 */
import { userInKey, userOfKey } from './user-name.ts'

/**
 * The author suffix. It has `~` only at its start, so the suffix of the user `x~ada` does not end
 * in that of `ada`.
 */
export function authorSuffixOf(user: string): string {
  return `~${userInKey(user).replaceAll('~', '%7E')}`
}

/** The user whose suffix the id has, if any. */
export function userOfId(id: string): string | undefined {
  const at = id.lastIndexOf('~')
  const user = at < 0 ? undefined : userOfKey(id.slice(at + 1).replaceAll('%7E', '~'))
  return user !== undefined && id.endsWith(authorSuffixOf(user)) ? user : undefined
}
