/**
 * The lazy loader of `first-database.ts`, which rebuilds a database of the first format. The loader
 * has a file of its own, because a web page needs it in its first script, before the code of the
 * engine has loaded.
 */
import { MigrationCode } from '../../../dynamo/core/earlier-releases/migration-code.ts'
import type * as Rebuilding from './first-database.ts'

export const rebuilding: MigrationCode<typeof Rebuilding> = new MigrationCode()
