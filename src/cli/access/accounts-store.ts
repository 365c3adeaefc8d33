/**
 * Adapts a command's `Access` (its connection to a peer) to the store of an app's user accounts, so
 * that commands can look users up.
 */
import { basicSchema, userTable } from '../../integrations/better-auth/schema.ts'
import {
  checkedName,
  type AccountsPeer,
  type Item,
  type Store
} from '../../integrations/better-auth/store.ts'
import { Tables } from '../../integrations/better-auth/tables.ts'
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { KeyPart } from '../../store/api/keys.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { Access } from './access.ts'

/** What an operator is shown of a user. A plugin's further fields may be secret. */
export interface Account {
  readonly id: string
  readonly name: string
  readonly email: string
}

/** `name` is the name of the set of accounts to open. */
export async function accountsStore(access: Access, name: string): Promise<Store> {
  const ring = await access.ring()
  const peer: AccountsPeer = {
    ring: () => ring,
    get: (key, options) => access.get(keyBytes(key), options),
    put: (key, context, value, { expiresAt, ...options }) =>
      access.put(keyBytes(key), context ?? undefined, utf8(value), {
        ...options,
        ...(Number.isFinite(expiresAt) && { expiresAt })
      }),
    delete: (key, context, options) => access.delete(keyBytes(key), context, options),
    range: async (list, { from, to, ...options }) => {
      const entries: (Item & { readonly item: Uint8Array })[] = []
      const range = { ...options, from: bytesOf(from), to: bytesOf(to) }
      for await (const { items } of access.range(utf8(list), range))
        entries.push(...items.map(entry => ({ ...entry, itemText: textOf(entry.item) })))
      const last = entries.length === options.limit ? entries.at(-1)?.item : undefined
      // The last item with a zero byte behind it is the least name that sorts after it.
      return { entries, next: last && concatBytes(last, Uint8Array.of(0)) }
    }
  }
  return { peer, environment: realEnvironment, name: checkedName(name) }
}

/** Finds the user whose email address, in any letter case, or whose id is `typed`. */
export async function findAccount(store: Store, typed: string): Promise<Account | undefined> {
  const user = await new Tables(store, basicSchema).first(userTable, [
    { field: 'email', value: typed.trim(), mode: 'insensitive', connector: 'OR' },
    { field: 'id', value: typed, connector: 'OR' }
  ])
  return user && { id: user.id, name: String(user['name']), email: String(user['email']) }
}

const bytesOf = (part: KeyPart | undefined): Uint8Array | undefined =>
  typeof part === 'string' ? utf8(part) : part
