import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { type Layout } from './layout.ts';
import { PODS } from './pod-names.ts';

const TIMEOUT_MS = 3_000;
const NEEDS_LOGIN = /invalid auth token|user name is empty|permission denied|revision of auth store is old/;
const tokenSchema = z.object({ token: z.string() });
const listSchema = z.object({
  members: z.array(z.object({ ID: z.string(), name: z.string().default(''), peerURLs: z.array(z.string()) })),
});
const statusSchema = z.object({
  header: z.object({ member_id: z.string() }),
  leader: z.string().optional(),
});
const alarmsSchema = z.object({
  alarms: z.array(z.object({ memberID: z.string().default('0'), alarm: z.string() })).default([]),
});

export interface ListedMember {
  readonly id: string;
  readonly pod: string;
  /** False between `member add` and the member's first start. */
  readonly started: boolean;
}

/** Calls etcd's JSON gateway as root. It shares no code with the guard's client. */
export class EtcdClient {
  readonly #layout: Layout;
  readonly #agent: Agent;
  readonly #tokens = new Map<string, string>();

  constructor(layout: Layout) {
    this.#layout = layout;
    this.#agent = new Agent({
      ca: layout.ca,
      ...layout.certificate,
      keepAlive: true,
    });
  }

  /** Calls a method on the pod's member, and logs in if that is demanded. */
  async call(pod: string, method: string, body: object = {}): Promise<unknown> {
    try {
      return await this.post(pod, method, body, this.#tokens.get(pod));
    } catch (error) {
      if (!NEEDS_LOGIN.test(String(error))) throw error;
      this.#tokens.delete(pod);
      const token = await this.logIn(pod);
      this.#tokens.set(pod, token);
      return this.post(pod, method, body, token);
    }
  }

  /** Call this for a new cluster. Instead of rejecting an old simple token, etcd waits for the raft index in it. */
  forgetTokens(): void {
    this.#tokens.clear();
  }

  /** Returns a new token. */
  async logIn(pod: string): Promise<string> {
    const credentials = { name: 'root', password: this.#layout.password };
    return tokenSchema.parse(await this.post(pod, 'auth/authenticate', credentials)).token;
  }

  async listMembers(pod: string): Promise<ListedMember[]> {
    const { members } = listSchema.parse(await this.call(pod, 'cluster/member/list', { linearizable: true }));
    return members.map(({ ID, name, peerURLs }) => ({
      id: ID,
      pod: PODS.find((other) => peerURLs.includes(this.#layout.getPeerUrl(other))) ?? name,
      started: name !== '',
    }));
  }

  /** Returns the pod's member id, and whether that member says that it leads. */
  async getRole(pod: string): Promise<{ id: string; leads: boolean }> {
    const { header, leader } = statusSchema.parse(await this.call(pod, 'maintenance/status'));
    return { id: header.member_id, leads: header.member_id === leader };
  }

  async listAlarms(pod: string): Promise<{ memberID: string; alarm: string }[]> {
    return alarmsSchema.parse(await this.call(pod, 'maintenance/alarm', { action: 'GET' })).alarms;
  }

  /** Creates the user root and turns authentication on. Succeeds if that was done before. */
  async enableAuth(pod: string): Promise<void> {
    const { password } = this.#layout;
    await this.call(pod, 'auth/user/add', { name: 'root', password }).catch((error: unknown) => {
      if (!String(error).includes('already exists')) throw error;
    });
    await this.call(pod, 'auth/user/grant', { user: 'root', role: 'root' });
    await this.call(pod, 'auth/enable');
  }

  /** Makes one request. Throws with etcd's message unless it succeeds. */
  async post(pod: string, method: string, body: object, token?: string): Promise<unknown> {
    const url = `https://${this.#layout.getHost(pod)}:${this.#layout.clientPort}/v3/${method}`;
    const options = {
      method: 'POST',
      agent: this.#agent,
      headers: token === undefined ? {} : { authorization: token },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, options, resolve).on('error', reject).end(JSON.stringify(body));
    });
    const answer = await text(response);
    if (response.statusCode !== 200) throw new Error(`${method} on ${pod}: ${answer}`);
    return JSON.parse(answer);
  }

  close(): void {
    this.#agent.destroy();
  }
}
