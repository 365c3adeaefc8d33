/**
 * The lazy loader of the storage migration, which `../row-format.ts` uses. It has a file of its own
 * because a page configures it before loading that module.
 */
import { MigrationCode } from '../../../../dynamo/core/earlier-releases/migration-code.ts'
import type * as Migration from './migration/migration.ts'

/** Loads the code that migrates rows. Each platform provides its own way to do that. */
export const rowMigration: MigrationCode<typeof Migration> = new MigrationCode()
