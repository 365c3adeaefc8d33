/** The server of y-websocket as a process. It takes its folder, and answers with its port. */
import { startYServer } from '../rivals/y-websocket.ts'

process.on('disconnect', () => process.exit())
process.send?.((await startYServer(process.argv[2] ?? '')).port)
