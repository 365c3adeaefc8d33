/** The production build of a contender's page, and its web server. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build, type Rolldown } from 'vite'
import type { Settings } from './screen.ts'

export interface Site {
  readonly port: number
  /** Gzipped bytes of the scripts that were fetched. */
  scriptBytes: number
  /** False makes `/data/` fail. The scripts stay, as they would with a service worker. */
  isOnline: boolean
  close(): void
}

export async function serveSite(
  contender: string,
  settings: Settings,
  data: (name: string) => string | undefined
): Promise<Site> {
  const { output } = (await build({
    configFile: false,
    logLevel: 'error',
    build: {
      write: false,
      rolldownOptions: { input: join(import.meta.dirname, `${contender}-page.ts`) }
    }
  })) as Rolldown.RolldownOutput
  const chunks = output.filter(file => file.type === 'chunk')
  const scripts = new Map(chunks.map(({ fileName, code }) => [`/${fileName}`, gzipSync(code)]))
  const html = pageOf(output[0], settings)
  const server = createServer(({ url = '' }, response) => {
    const script = scripts.get(url)
    if (script !== undefined) {
      site.scriptBytes += script.length
      const headers = {
        'content-type': 'text/javascript',
        'content-encoding': 'gzip',
        'cache-control': 'max-age=86400, immutable'
      }
      response.writeHead(200, headers).end(script)
    } else if (url === '/') response.writeHead(200, { 'content-type': 'text/html' }).end(html)
    else if (site.isOnline && url.startsWith('/data/'))
      response.end(data(url.slice('/data/'.length)))
    else response.writeHead(503).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const site: Site = {
    port: (server.address() as AddressInfo).port,
    scriptBytes: 0,
    isOnline: true,
    close: () => server.close().closeAllConnections()
  }
  return site
}

/** Vite would preload the entry's imports in the same way. */
function pageOf({ fileName, imports }: Rolldown.OutputChunk, settings: Settings): string {
  return `<!doctype html><link rel="icon" href="data:,">
    <script>
      performance.mark('begin')
      var bench = { settings: ${JSON.stringify(settings)} }
      for (const name of ['first', 'whole']) bench[name] = Promise.withResolvers()
    </script>
    <script type="module" src="/${fileName}"></script>
    ${imports.map(file => `<link rel="modulepreload" href="/${file}">`).join('')}<body>`
}
