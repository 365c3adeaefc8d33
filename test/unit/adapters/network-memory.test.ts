import { describe, test } from 'vitest'
import { memoryHub } from '../../../src/adapters/memory/memory-network.ts'
import { networkConformance } from '../../setup/network/conformance.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'

describe('the memory network passes the conformance suite', () => {
  networkConformance({
    test,
    create: async () => {
      const hub = memoryHub()
      return {
        network: (name, join) => hub.network({ peerId: `peer-${name}` as PeerId, join }),
        dispose: async () => undefined
      }
    }
  })
})
