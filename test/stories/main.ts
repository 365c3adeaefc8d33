/** `npm run simulate`: the program `dynamesh`, with a `simulate` that also has the stories. */
import { main } from '../../src/cli/program.ts'
import { simulateStoriesCommand } from './command.ts'

await main(['simulate', ...process.argv.slice(2)], simulateStoriesCommand)
