import { describe, expect, test } from 'vitest';
import { findProxy } from '../../../src/kubernetes/api/proxy.ts';

function getProxy(server: string, environment: Readonly<Record<string, string>>): string | null {
  return findProxy(new URL(server), environment);
}

const PROXY = 'http://proxy.example:3128';

describe('the proxy of the environment', () => {
  test.each([
    [{ HTTPS_PROXY: PROXY }, 'https://api.example:6443', PROXY],
    [{ https_proxy: PROXY }, 'https://api.example:6443', PROXY],
    [{ HTTPS_PROXY: '', https_proxy: PROXY }, 'https://api.example', PROXY],
    [{ HTTPS_PROXY: PROXY, https_proxy: 'http://other' }, 'https://api.example', PROXY],
    [{ HTTPS_PROXY: 'proxy.example:3128' }, 'https://api.example', PROXY],
    [{ HTTPS_PROXY: 'socks5://[::1]:1080' }, 'https://api.example', 'socks5://[::1]:1080'],
    [{ HTTPS_PROXY: 'http://[no' }, 'https://api.example', null],
    [{ HTTP_PROXY: PROXY }, 'https://api.example', null],
    [{ HTTP_PROXY: PROXY }, 'http://api.example', PROXY],
    [{ HTTPS_PROXY: PROXY }, 'http://api.example', null],
    [{ NO_PROXY: '*' }, 'https://api.example', null],
  ])('with %j for %s is %s', (environment, server, proxy) => {
    expect(getProxy(server, environment)).toBe(proxy);
  });

  test.each(['localhost:6443', '127.0.0.1:6443', '127.8.9.1', '[::1]:6443'])('is never used for %s', (host) => {
    expect(getProxy(`https://${host}`, { HTTPS_PROXY: PROXY })).toBeNull();
  });

  // What Go's own httpproxy says of each: true is without a proxy.
  test.each([
    ['*', 'api.example', true],
    ['example.com', 'example.com', true],
    ['example.com', 'api.example.com:6443', true],
    ['example.com', 'notexample.com', false],
    ['.example.com', 'api.example.com', true],
    ['.example.com', 'example.com', false],
    ['*.example.com', 'api.example.com', true],
    ['*.example.com', 'example.com', false],
    [' other , EXAMPLE.com ,', 'Api.Example.com', true],
    ['example.com:6443', 'api.example.com:6443', true],
    ['example.com:6443', 'api.example.com', false],
    ['example.com:443', 'api.example.com', true],
    ['bücher.example', 'xn--bcher-kva.example', true],
    ['10.0.0.0/8', '10.96.0.1', true],
    ['10.0.0.0/8', '11.96.0.1', false],
    ['10.96.0.1/12', '10.111.2.3', true],
    ['10.0.0.0/33', '10.0.0.1', false],
    ['fd00::/8', '[fd00:10::1]', true],
    ['fd00::/8', '[fe80::1]', false],
    ['10.96.0.1', '10.96.0.1:6443', true],
    ['10.96.0.1:443', '10.96.0.1:6443', false],
    ['10.96.0.1:6443', '10.96.0.1:6443', true],
    ['fd00::1', '[fd00::1]', true],
    ['[fd00::1]:6443', '[fd00::1]:6443', true],
    ['[fd00::1]:443', '[fd00::1]:6443', false],
    ['10.96', '10.96.0.1', false],
    [':443', 'api.example', false],
    ['', 'api.example', false],
  ])('NO_PROXY=%s leaves out %s: %s', (none, host, left) => {
    const environment = { HTTPS_PROXY: PROXY, no_proxy: none };
    expect(getProxy(`https://${host}`, environment)).toBe(left ? null : PROXY);
  });
});
