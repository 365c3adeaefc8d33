/** A page sets this up before it has loaded `../row-format.ts`, which uses it. */
import { MigrationCode } from '../../../../dynamo/core/earlier-releases/migration-code.ts'
import type * as Migration from './migration/migration.ts'

/** Loads the code that migrates rows. Each platform provides its own way to do that. */
export const rowMigration: MigrationCode<typeof Migration> = new MigrationCode()
