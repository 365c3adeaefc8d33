/** The box, in a process of its own. It serves the page, and tells its parent of each hook call. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { printError, startMachine, type MachineOptions } from '../../setup/restaurant/machine.ts'

const [port = '', options = ''] = process.argv.slice(2)
const { mesh } = await startMachine(
  {
    ...(JSON.parse(options) as MachineOptions),
    onError: printError
  },
  change => process.send?.(change)
)
const page =
  '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/page.js"></script>'
const tls = { key: readFileSync('/run/key.pem'), cert: readFileSync('/run/cert.pem') }
const server = createServer(tls, ({ url }, response) => {
  const isScript = url === '/page.js'
  response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
  response.end(isScript ? readFileSync('/run/page.js') : page)
})
mesh.attach(server)
server.listen(Number(port), () => process.send?.('ready'))
