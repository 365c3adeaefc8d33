/**
 * Lazy loading of a migration's code, which few peers need. The entry of the package says how to
 * get it: most load it by `import()`. `dynamesh/unsplit` imports it statically, and must not reach
 * any `import()`, because bundlers then split an app into several files.
 */
import { StoreError } from '../errors.ts'

export class MigrationCode<Module> {
  #load: () => Promise<Module> = () =>
    Promise.reject(new Error('No entry of the package has provided the migration.'))

  provide(load: () => Promise<Module>): void {
    this.#load = load
  }

  /** `location` names the storage that needs it. */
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
