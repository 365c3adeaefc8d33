/**
 * The schema of Better Auth's tables, as far as the store has to know it: their indexes, foreign
 * keys and expiries.
 */

/**
 * A row of a table. Its values have plain types, as they would in SQLite: a date is ISO text, a
 * boolean is 0 or 1, and JSON is text.
 */
export type Row = { readonly id: string } & Readonly<Record<string, unknown>>

export interface Index {
  readonly fields: readonly string[]
  readonly isUnique: boolean
}

/** A foreign key. */
export interface Reference {
  readonly field: string
  readonly to: { readonly table: string; readonly field: string }
  readonly onDelete: 'cascade' | 'set null'
}

export interface Table {
  readonly indexes: readonly Index[]
  readonly references: readonly Reference[]
  /** The field with the date after which a row is of no use. */
  readonly expiry?: string | undefined
}

export type Schema = ReadonlyMap<string, Table>

export const userTable = 'user'

/**
 * The schema that the command line uses. A command does not have the app's options for Better Auth,
 * so it knows only these tables and indexes. The app builds any further indexes itself.
 */
export const basicSchema: Schema = new Map<string, Table>([
  [userTable, { indexes: [{ fields: ['email'], isUnique: true }], references: [] }],
  [
    'account',
    {
      indexes: ['userId', 'accountId'].map(field => ({ fields: [field], isUnique: false })),
      references: [{ field: 'userId', to: { table: userTable, field: 'id' }, onDelete: 'cascade' }]
    }
  ]
])
