/**
 * Refuses an old Node.js with a clear error before anything of libp2p is evaluated; there it could
 * fail with a TypeError deep inside a dependency. The Node.js entry imports this file first:
 * modules are evaluated in the order of their imports.
 */
import { nodeVersionProblem } from './nodejs-requirement.ts'
import { StoreError } from '../../dynamo/core/errors.ts'

const problem = nodeVersionProblem()
if (problem !== undefined) throw new StoreError('ERR_NODE_VERSION', problem)
