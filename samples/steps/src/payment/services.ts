// Stand-ins for a payment provider and a mail service.

import { note } from '../journal.js';

export interface Order {
  id: string;
  cents: number;
  card: 'valid' | 'expired';
}

export class CardError extends Error {
  readonly code = 'card_declined';
}

const usedKeys = new Set<string>();

export async function chargeCard(order: Order, idempotencyKey: string): Promise<string> {
  if (order.card === 'expired') {
    note(`declined the card for ${order.id}`);
    throw new CardError('the card has expired');
  }
  if (!usedKeys.has(idempotencyKey)) {
    usedKeys.add(idempotencyKey);
    note(`charged ${order.cents} cents for ${order.id}`);
  }
  return `charge-${order.id}`;
}

export async function sendReceipt(order: Order, chargeId: string): Promise<void> {
  note(`sent a receipt for ${order.id} with ${chargeId}`);
}

export async function askForAnotherCard(order: Order): Promise<void> {
  note(`asked for another card for ${order.id}`);
}
