/**
 * The code of a migration, which few peers need. The entry of the package says how to get it: most load it by `import()`.
 * `dynamesh/unsplit` has it at hand, and must not reach any `import()`, because bundlers then split an app into several files.
 */
import { scriptNotLoadedError } from './stored-format.ts'

export class MigrationCode<Module> {
  #load: () => Promise<Module> = () => Promise.reject(new Error('No entry of the package has provided the migration.'))

  provide(load: () => Promise<Module>): void {
    this.#load = load
  }

  /** `location` names the storage that needs it. */
  load(location: string): Promise<Module> {
    return this.#load().catch((cause: unknown) => Promise.reject(scriptNotLoadedError(location, cause)))
  }
}
