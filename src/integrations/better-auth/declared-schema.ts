/** Finds the indexes, foreign keys and expiries in the tables that Better Auth and its plugins declare. */
import type { BetterAuthOptions } from 'better-auth'
import { getAuthTables } from 'better-auth/db'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Index, Reference, Schema, Table } from './schema.ts'

/** Logins search by these fields, although their tables declare no index for them. */
const implicitIndexes: Readonly<Record<string, readonly string[]>> = {
  account: ['accountId'],
  deviceCode: ['deviceCode', 'userCode'],
  verification: ['value'],
  walletAddress: ['address']
}

export function schemaOf(options: BetterAuthOptions): Schema {
  const tables = getAuthTables(options)
  const storedName = (table: string, field: string): string =>
    tables[table]?.fields[field]?.fieldName ?? field
  const schema = new Map<string, Table>()
  for (const [table, { fields, indexes: compound = [] }] of Object.entries(tables)) {
    const indexes = new Map<string, Index>()
    const addIndex = (names: readonly string[], isUnique = false): void => {
      // Where the same fields are indexed twice, the unique index wins.
      if (isUnique || !indexes.has(names.join()))
        indexes.set(names.join(), { fields: names.map(name => storedName(table, name)), isUnique })
    }
    const references: Reference[] = []
    for (const [name, { unique, index, references: target }] of Object.entries(fields)) {
      const isSearched =
        unique === true || index === true || implicitIndexes[table]?.includes(name) === true
      if (name !== 'id' && (isSearched || target !== undefined)) addIndex([name], unique)
      if (target === undefined) continue
      const { onDelete = 'cascade' } = target
      if (onDelete !== 'cascade' && onDelete !== 'set null')
        throw new StoreError(
          'ERR_OPTIONS',
          `${table}.${name} has onDelete: '${onDelete}', which dynameshAdapter cannot enforce. ` +
            "Use 'cascade' or 'set null'. To forbid a delete, throw in a hook before it."
        )
      const to = { table: target.model, field: storedName(target.model, target.field) }
      references.push({ field: storedName(table, name), to, onDelete })
    }
    for (const { fields: names, unique } of compound) {
      addIndex(names, unique)
      // In SQL, such an index also serves a search by its first field.
      addIndex(names.slice(0, 1))
    }
    const expiry = expires(table, options) ? storedName(table, 'expiresAt') : undefined
    schema.set(table, { indexes: [...indexes.values()], references, expiry })
  }
  return schema
}

/** Sessions and tokens are deleted when they expire, unless the app has asked to keep them. */
function expires(table: string, { session, verification }: BetterAuthOptions): boolean {
  if (table === 'session') return session?.preserveSessionInDatabase !== true
  return table === 'verification' && verification?.disableCleanup !== true
}
