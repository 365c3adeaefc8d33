/** The port of the demo's page: the one asked for, or the first free one from the default on. */
import { listenError } from '../../start/listen.ts'
import type { Lan } from './lan.ts'
import { isPortTaken } from './listeners.ts'
import { pageServer, type PageServer, type PageSource } from './page-server.ts'

/** Port of the page when none is asked for. */
export const defaultPagePort = 8080
/** Ports tried from the default on. */
const portsTried = 100

/**
 * Serves the page on `port`, or on the next free port from `first` on when none is given. Rejects
 * with `ERR_LISTEN`.
 */
export async function openPageServer(
  folder: string,
  port: number | undefined,
  first: number,
  source: PageSource,
  lan?: Lan
): Promise<PageServer> {
  const last = port ?? first + portsTried
  for (let candidate = port ?? first; ; candidate++) {
    try {
      return await pageServer(folder, candidate, source, lan)
    } catch (error) {
      if (!isPortTaken(error) || candidate >= last)
        throw listenError('localhost', candidate, '--port', error)
    }
  }
}
