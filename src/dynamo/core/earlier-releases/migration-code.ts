/**
 * Lazy loading of a migration's code, which few peers need. The package's entry points call
 * `provide` with a function that gets the code. Most of them use `import()`. `dynamesh/unsplit`
 * imports the code statically, and must not reach any `import()`, because bundlers then split an
 * app into several files.
 */
import { StoreError } from '../errors.ts'

export class MigrationCode<Module> {
  #load: () => Promise<Module> = () =>
    Promise.reject(new Error('No entry of the package has provided the migration.'))

  provide(load: () => Promise<Module>): void {
    this.#load = load
  }

  /** Loads the code. `location` names the storage that is to be migrated, for the error message. */
  load(location: string): Promise<Module> {
    return this.#load().catch((cause: unknown) =>
      Promise.reject(scriptNotLoadedError(location, cause))
    )
  }
}

/** A page fetches the code of a migration only when it needs it, and may be offline then. */
function scriptNotLoadedError(location: string, cause: unknown): StoreError {
  const message =
    `The script that migrates the storage ${location} could not be loaded; nothing is lost. ` +
    'Check the connection, and start again.'
  return new StoreError('ERR_NETWORK', message, { cause, details: { location } })
}
