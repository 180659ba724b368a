CREATE TABLE public.applied_effects (
    match_id text NOT NULL,
    incarnation bigint NOT NULL,
    event bigint NOT NULL,
    idx bigint NOT NULL,
    answer text,
    applied_at bigint NOT NULL
);
CREATE TABLE public.channel_lines (
    channel text NOT NULL,
    number bigint NOT NULL,
    sender text NOT NULL,
    text text NOT NULL,
    at bigint NOT NULL
);
CREATE TABLE public.channels (
    name text NOT NULL,
    last bigint NOT NULL
);
CREATE VIEW public.clock AS
 SELECT ((EXTRACT(epoch FROM clock_timestamp()) * (1000)::numeric))::bigint AS now_ms;
CREATE TABLE public.content (
    collection text NOT NULL,
    key text NOT NULL,
    content_type text NOT NULL,
    value bytea,
    version bigint NOT NULL,
    updated_at bigint NOT NULL
);
CREATE TABLE public.content_state (
    one integer NOT NULL,
    last bigint NOT NULL,
    swept bigint NOT NULL,
    bytes bigint NOT NULL,
    CONSTRAINT content_state_one_check CHECK ((one = 1))
);
CREATE TABLE public.credentials (
    kind text NOT NULL,
    key text NOT NULL,
    player text NOT NULL,
    secret text,
    created_at bigint NOT NULL,
    CONSTRAINT credentials_kind_check CHECK ((kind = ANY (ARRAY['device'::text, 'password'::text, 'external'::text])))
);
CREATE TABLE public.formed_matches (
    match_id text NOT NULL,
    players text NOT NULL,
    formed_at bigint NOT NULL
);
CREATE TABLE public.leases (
    name text NOT NULL,
    holder text NOT NULL,
    holder_generation bigint NOT NULL,
    epoch bigint NOT NULL,
    until bigint NOT NULL
);
CREATE TABLE public.match_players (
    match_id text NOT NULL,
    player text NOT NULL
);
CREATE TABLE public.matches (
    id text NOT NULL,
    kind text NOT NULL,
    name text,
    module text NOT NULL,
    digest text NOT NULL,
    durability text NOT NULL,
    params bytea NOT NULL,
    seed bigint NOT NULL,
    limits text NOT NULL,
    invited text NOT NULL,
    creator text,
    private boolean NOT NULL,
    owner text NOT NULL,
    owner_generation bigint NOT NULL,
    backup text,
    backup_generation bigint,
    epoch bigint NOT NULL,
    incarnation bigint NOT NULL,
    status text NOT NULL,
    outcome bytea,
    reason text,
    quick_key text,
    created_at bigint NOT NULL,
    started_at bigint,
    ended_at bigint,
    CONSTRAINT matches_check CHECK (((ended_at IS NULL) = (status = ANY (ARRAY['starting'::text, 'running'::text])))),
    CONSTRAINT matches_check1 CHECK (((backup IS NULL) = (backup_generation IS NULL))),
    CONSTRAINT matches_durability_check CHECK ((durability = ANY (ARRAY['memory'::text, 'replicated'::text, 'stored'::text]))),
    CONSTRAINT matches_kind_check CHECK ((kind = ANY (ARRAY['match'::text, 'zone'::text]))),
    CONSTRAINT matches_status_check CHECK ((status = ANY (ARRAY['starting'::text, 'running'::text, 'ended'::text, 'failed'::text, 'lost'::text])))
);
CREATE TABLE public.meta (
    one integer NOT NULL,
    schema_version bigint NOT NULL,
    min_build bigint NOT NULL,
    CONSTRAINT meta_one_check CHECK ((one = 1))
);
CREATE TABLE public.module_heads (
    name text NOT NULL,
    digest text NOT NULL,
    published_at bigint NOT NULL
);
CREATE TABLE public.module_signatures (
    digest text NOT NULL,
    signature text NOT NULL,
    key_id text,
    signed_at bigint NOT NULL
);
CREATE TABLE public.modules (
    digest text NOT NULL,
    name text NOT NULL,
    version text NOT NULL,
    manifest text NOT NULL,
    component bytea NOT NULL,
    published_at bigint NOT NULL
);
CREATE TABLE public.names (
    name text NOT NULL,
    match_id text NOT NULL,
    claimed_at bigint NOT NULL
);
CREATE TABLE public.nodes (
    name text NOT NULL,
    generation bigint NOT NULL,
    client text NOT NULL,
    peer text NOT NULL,
    version text NOT NULL,
    registered_at bigint NOT NULL,
    renewed_at bigint NOT NULL
);
CREATE TABLE public.parties (
    id text NOT NULL,
    code text NOT NULL,
    leader text NOT NULL,
    version bigint NOT NULL,
    created_at bigint NOT NULL
);
CREATE TABLE public.party_members (
    player text NOT NULL,
    party text NOT NULL,
    name text NOT NULL,
    number bigint NOT NULL,
    seen_at bigint NOT NULL
);
CREATE TABLE public.players (
    id text NOT NULL,
    name text NOT NULL,
    created_at bigint NOT NULL
);
CREATE TABLE public.queue_waits (
    queue text NOT NULL,
    wait_ms bigint NOT NULL
);
CREATE TABLE public.refresh_tokens (
    family text NOT NULL,
    player text NOT NULL,
    hash text NOT NULL,
    previous text,
    rotated_at bigint NOT NULL,
    expires_at bigint NOT NULL,
    created_at bigint NOT NULL
);
CREATE TABLE public.revocations (
    family text NOT NULL,
    revoked_at bigint NOT NULL
);
CREATE TABLE public.saves (
    match_id text NOT NULL,
    epoch bigint NOT NULL,
    incarnation bigint NOT NULL,
    event bigint NOT NULL,
    saved_by text NOT NULL,
    state bytea NOT NULL,
    part bytea NOT NULL,
    saved_at bigint NOT NULL
);
CREATE TABLE public.storage (
    module text NOT NULL,
    owner text NOT NULL,
    collection text NOT NULL,
    key text NOT NULL,
    value bytea NOT NULL,
    version text NOT NULL,
    updated_at bigint NOT NULL
);
CREATE TABLE public.tickets (
    id text NOT NULL,
    queue text NOT NULL,
    player text NOT NULL,
    name text NOT NULL,
    party text,
    party_size bigint NOT NULL,
    properties text NOT NULL,
    query text NOT NULL,
    state text NOT NULL,
    match_id text,
    team bigint,
    created_at bigint NOT NULL,
    seen_at bigint NOT NULL,
    expires_at bigint NOT NULL,
    matched_at bigint,
    CONSTRAINT tickets_check CHECK (((state = 'matched'::text) = (match_id IS NOT NULL))),
    CONSTRAINT tickets_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'matched'::text, 'expired'::text])))
);
INSERT INTO public.applied_effects VALUES ('01maradqjx0y4kc9ty5e64xqmg', 0, 7, 0, '{"stored":{"version":"b44edc58752b0e2d"}}', 1798260055699);
INSERT INTO public.applied_effects VALUES ('01maradt6qkrny71g1agprpwqf', 0, 3, 0, '{"stored":{"version":"59d27d73e8cb4afd"}}', 1798260058352);
INSERT INTO public.channel_lines VALUES ('room:hall', 1, '01maracjtgwvsdzbe3q5ejqeaa', 'good day', 1798260058373);
INSERT INTO public.channel_lines VALUES ('room:hall', 2, '01maracms0g309v8me0ccbqm2f', 'hällo', 1798260058386);
INSERT INTO public.channel_lines VALUES ('room:porch', 1, '01maracms0g309v8me0ccbqm2f', 'rain', 1798260058394);
INSERT INTO public.channel_lines VALUES ('dm:01maracjtgwvsdzbe3q5ejqeaa:01maracms0g309v8me0ccbqm2f', 1, '01maracms0g309v8me0ccbqm2f', 'between us', 1798260058408);
INSERT INTO public.channels VALUES ('room:hall', 2);
INSERT INTO public.channels VALUES ('room:porch', 1);
INSERT INTO public.channels VALUES ('dm:01maracjtgwvsdzbe3q5ejqeaa:01maracms0g309v8me0ccbqm2f', 1);
INSERT INTO public.content VALUES ('items', 'sword', 'application/json', '\x7b2264616d616765223a337d', 1, 1798260055609);
INSERT INTO public.content VALUES ('items', 'shield', '', NULL, 3, 1798260055637);
INSERT INTO public.content_state VALUES (1, 3, 0, 150);
INSERT INTO public.credentials VALUES ('device', 'vbW7NsCWhKzIS6QGL1bRkXv2baOneOpe_de93HhHZmw', '01maracjtgwvsdzbe3q5ejqeaa', NULL, 1798260018794);
INSERT INTO public.credentials VALUES ('password', 'ben', '01maracms0g309v8me0ccbqm2f', '$argon2id$v=19$m=19456,t=2,p=1$xVELeMHjV0yxCL/k6VVApQ$qDzpFNjVrXpZmIwm+347mI6OyZ6L41NBcLkQeJnTjUw', 1798260020422);
INSERT INTO public.leases VALUES ('leader', 'node-1', 1798260016546, 1, 0);
INSERT INTO public.leases VALUES ('queue/duel', 'node-1', 1798260016546, 1, 0);
INSERT INTO public.match_players VALUES ('01maradqjx0y4kc9ty5e64xqmg', '01maracjtgwvsdzbe3q5ejqeaa');
INSERT INTO public.match_players VALUES ('01maradqjx0y4kc9ty5e64xqmg', '01maracms0g309v8me0ccbqm2f');
INSERT INTO public.match_players VALUES ('01maradqmgzy0sy4jr6y4yye02', '01maracjtgwvsdzbe3q5ejqeaa');
INSERT INTO public.match_players VALUES ('01maradqmgzy0sy4jr6y4yye02', '01maracms0g309v8me0ccbqm2f');
INSERT INTO public.match_players VALUES ('01maradqnkdfjwrnd641b5v1vk', '01maracjtgwvsdzbe3q5ejqeaa');
INSERT INTO public.match_players VALUES ('01maradt6qkrny71g1agprpwqf', '01maracjtgwvsdzbe3q5ejqeaa');
INSERT INTO public.match_players VALUES ('01maradhe4g0q08y5d3t2s4bmg', '01maracjtgwvsdzbe3q5ejqeaa');
INSERT INTO public.matches VALUES ('01maradhe4hn6drhwxjcgf2yb0', 'zone', 'town/square', 'counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'stored', '\x', 7870918253269978162, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', NULL, false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260049354, 1798260049380, NULL);
INSERT INTO public.matches VALUES ('01maradhe4g0q08y5d3t2s4bmg', 'zone', 'town/mill', 'counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'stored', '\x', 8905979506499380536, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', NULL, false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260049377, 1798260049389, NULL);
INSERT INTO public.matches VALUES ('01maradqjx0y4kc9ty5e64xqmg', 'match', 'the-ledger', 'ledger', 'e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 'stored', '\x', 2825029547959889079, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01maracjtgwvsdzbe3q5ejqeaa', false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260055651, 1798260055659, NULL);
INSERT INTO public.matches VALUES ('01maradqmgzy0sy4jr6y4yye02', 'match', NULL, 'duel', '1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 'replicated', '\x', -4218473158317799539, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01maracjtgwvsdzbe3q5ejqeaa', false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'ended', '\x7b226475656c6c69737473223a5b7b226865616c7468223a31302c2273656174223a327d5d2c22776879223a226c656674222c2277696e6e6572223a327d', NULL, NULL, 1798260055706, 1798260055713, 1798260055738);
INSERT INTO public.matches VALUES ('01maradqnkdfjwrnd641b5v1vk', 'match', 'the-trap', 'hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'memory', '\x', 1261306082959015766, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01maracjtgwvsdzbe3q5ejqeaa', false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'failed', NULL, 'trap', NULL, 1798260055737, 1798260055749, 1798260058257);
INSERT INTO public.matches VALUES ('01maradt6qkrny71g1agprpwqf', 'match', 'mill', 'courier', 'bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 'memory', '\x', -777773436496523321, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01maracjtgwvsdzbe3q5ejqeaa', false, 'node-1', 1798260016546, NULL, NULL, 1, 0, 'failed', NULL, 'draining', NULL, 1798260058329, 1798260058339, 1798260060206);
INSERT INTO public.meta VALUES (1, 6, 1);
INSERT INTO public.module_heads VALUES ('duel', '1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 1798260027005);
INSERT INTO public.module_heads VALUES ('ledger', 'e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 1798260035103);
INSERT INTO public.module_heads VALUES ('courier', 'bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 1798260044260);
INSERT INTO public.module_heads VALUES ('counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 1798260049339);
INSERT INTO public.module_heads VALUES ('hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 1798260055593);
INSERT INTO public.modules VALUES ('1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 'duel', '0.1.0', '{"name":"duel","version":"0.1.0","codec":"json","durability":"replicated","tick_hz":0,"min_players":2,"max_players":2,"max_spectators":50,"grace_ms":30000,"quick_play":true,"listed":true,"extra":[]}', '\x<components/duel-1891bcf4.wasm>', 1798260026996);
INSERT INTO public.modules VALUES ('e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 'ledger', '0.1.0', '{"name":"ledger","version":"0.1.0","codec":"json","durability":"stored","tick_hz":10,"min_players":1,"max_players":50,"max_spectators":0,"grace_ms":30000,"quick_play":false,"listed":true,"extra":[]}', '\x<components/ledger-e395aee5.wasm>', 1798260035098);
INSERT INTO public.modules VALUES ('bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 'courier', '0.1.0', '{"name":"courier","version":"0.1.0","codec":"json","durability":"memory","tick_hz":0,"min_players":1,"max_players":60,"max_spectators":5,"grace_ms":20000,"quick_play":false,"listed":true,"extra":[]}', '\x<components/courier-bb41f01a.wasm>', 1798260044256);
INSERT INTO public.modules VALUES ('25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'counter', '0.1.0', '{"name":"counter","version":"0.1.0","codec":"json","durability":"stored","tick_hz":5,"min_players":1,"max_players":200,"max_spectators":0,"grace_ms":15000,"quick_play":false,"listed":true,"extra":[]}', '\x<components/counter-25fd55c1.wasm>', 1798260049335);
INSERT INTO public.modules VALUES ('579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'hostile', '0.1.0', '{"name":"hostile","version":"0.1.0","codec":"json","durability":"memory","tick_hz":20,"min_players":1,"max_players":100,"max_spectators":10,"grace_ms":15000,"quick_play":false,"listed":true,"extra":[]}', '\x<components/hostile-579c9c8e.wasm>', 1798260055589);
INSERT INTO public.nodes VALUES ('node-1', 1798260016547, 'http://127.0.0.1:10244', '127.0.0.1:10245', '0.1.0', 1798260016546, 0);
INSERT INTO public.parties VALUES ('01maradt9hgrhenxmcg01c63b1', 'E683G5', '01maracjtgwvsdzbe3q5ejqeaa', 2, 1798260058428);
INSERT INTO public.party_members VALUES ('01maracjtgwvsdzbe3q5ejqeaa', '01maradt9hgrhenxmcg01c63b1', 'Ana', 1, 1798260058429);
INSERT INTO public.party_members VALUES ('01maracms0g309v8me0ccbqm2f', '01maradt9hgrhenxmcg01c63b1', 'ben', 2, 1798260058453);
INSERT INTO public.players VALUES ('01maracjtgwvsdzbe3q5ejqeaa', 'Ana', 1798260018804);
INSERT INTO public.players VALUES ('01maracms0g309v8me0ccbqm2f', 'ben', 1798260020423);
INSERT INTO public.players VALUES ('01maracms09qk7m38w9xc5jgkj', 'Cid', 1798260020444);
INSERT INTO public.players VALUES ('01maracms0gkdgn9ns9ba0wjrv', 'Eve', 1798260020461);
INSERT INTO public.refresh_tokens VALUES ('Ej77S4bkk97SJY1QDpK5SA', '01maracms0g309v8me0ccbqm2f', 'kXd-bLBOlzgO7IedGbjUxDtQyxZAdZC3B2lTGzBam3s', NULL, 1798260020423, 1800852020423, 1798260020423);
INSERT INTO public.refresh_tokens VALUES ('MhEudX5Ut8RNCK6kIhwRbQ', '01maracms09qk7m38w9xc5jgkj', '_FdNUBFFNTncmz01FdUnyKfS4HWGWmyuGrPOj7ivFO8', NULL, 1798260020454, 1800852020454, 1798260020454);
INSERT INTO public.refresh_tokens VALUES ('QJUOs7ZeuUfhw9tR3F6EJg', '01maracjtgwvsdzbe3q5ejqeaa', 'jBM97hJft0Ds2evBNBSW2UBIQ7FBFQtcye49JjjA1cE', 'km9PZUD8rp6wdCNBo9OeVSWmuCGo0bsnw_HIHa5IWkI', 1798260058505, 1800852058505, 1798260018809);
INSERT INTO public.refresh_tokens VALUES ('L4n6MCW6qoyaSLGo4ADy0Q', '01maracjtgwvsdzbe3q5ejqeaa', 'tdLWWUy2mOuzJBve8fFvEkPgbu_A18ugBR5OWtoUluM', NULL, 1798260058523, 1800852058523, 1798260058523);
INSERT INTO public.refresh_tokens VALUES ('Y31vtmq0Roz4A9ACm5DUIA', '01maracms0g309v8me0ccbqm2f', 'Tt6pBRFEtX6Q6Tm0rKM6zywG7-4__OVSOINpUFrReww', NULL, 1798260059868, 1800852059868, 1798260059868);
INSERT INTO public.revocations VALUES ('vuwLYAN0oNJaIclftRG95g', 1798260020477);
INSERT INTO public.saves VALUES ('01maradhe4g0q08y5d3t2s4bmg', 1, 0, 70, '0.1.0', '\x7b22636f756e74223a35352c226c69766573223a307d', '\x01de0017a57374617274de0013a86d617463685f6964ba30316d6172616468653467307130387935643374327334626d67a66d6f64756c65a7636f756e746572a6646967657374d94032356664353563313432373662376630363934343163326531393734616666646262663831636262616162363636613634353537643130643730346662316165a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a05ab6d696e5f706c617965727301ab6d61785f706c6179657273ccc8ae6d61785f737065637461746f727300a867726163655f6d73cd3a98aa717569636b5f706c6179c2a66c6973746564c3a46e616d65a9746f776e2f6d696c6ca6706172616d73c400a473656564cf7b98652cddcde538a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6c5e1ab696e6361726e6174696f6e00a86576656e745f6e6f46a66e6f775f6d73cd2b17a672616e646f6d81a17394cfd94a7d0c0a291109cf42a8a9a1600525f0cfff6ba156246190b2cf777dbd2e1a962596a76f75747075747371a472696e67927190a57365617473810189a6706c61796572ba30316d617261636a7467777673647a6265337135656a71656161a46e616d65a3416e61a4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e9a7a773657373696f6eba30316d61726164746437726a6173636562716d78307630747933a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a645a2a66c6173745f6e00ad617761795f73696e63655f6d73cd2a3caa6a6f696e65645f7365716cac69735f756e636c61696d6564c2a96e6578745f7365617402a674696d65727380a97075626c6973686564929184a36b6579a5636f756e74a373657171a561745f6d73cd2afca464617461c402353580a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd2afc', 1798260060412);
INSERT INTO public.saves VALUES ('01maradhe4hn6drhwxjcgf2yb0', 1, 0, 68, '0.1.0', '\x7b22636f756e74223a35352c226c69766573223a307d', '\x01de0017a57374617274de0013a86d617463685f6964ba30316d61726164686534686e3664726877786a63676632796230a66d6f64756c65a7636f756e746572a6646967657374d94032356664353563313432373662376630363934343163326531393734616666646262663831636262616162363636613634353537643130643730346662316165a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a05ab6d696e5f706c617965727301ab6d61785f706c6179657273ccc8ae6d61785f737065637461746f727300a867726163655f6d73cd3a98aa717569636b5f706c6179c2a66c6973746564c3a46e616d65ab746f776e2f737175617265a6706172616d73c400a473656564cf6d3b1e730e4b8c32a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6c5caab696e6361726e6174696f6e00a86576656e745f6e6f44a66e6f775f6d73cd2b19a672616e646f6d81a17394cf2e73d244f88439b4cf687bd5f956abe12dcfa6403dcdcb5d87d3cf5bcdf19d79e66701a76f7574707574736ea472696e67926e90a5736561747380a96e6578745f7365617401a674696d65727380a97075626c6973686564929184a36b6579a5636f756e74a37365716ea561745f6d73cd2af8a464617461c402353580a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd2af8', 1798260060412);
INSERT INTO public.saves VALUES ('01maradqjx0y4kc9ty5e64xqmg', 1, 0, 67, '0.1.0', '\x7b2273756d223a34322c2261646473223a342c227469636b73223a34372c2273747562626f726e223a66616c73652c22726573756d6564223a5b5d2c226c656674223a5b5d7d', '\x01de0017a57374617274de0013a86d617463685f6964ba30316d61726164716a783079346b633974793565363478716d67a66d6f64756c65a66c6564676572a6646967657374d94065333935616565356332393063643866323634303330383163363864383630656166626135646139386131336435303134633331646130636663623735346635a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a0aab6d696e5f706c617965727301ab6d61785f706c617965727332ae6d61785f737065637461746f727300a867726163655f6d73cd7530aa717569636b5f706c6179c2a66c6973746564c3a46e616d65aa7468652d6c6564676572a6706172616d73c400a473656564cf27348567fe21acb7a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6de63ab696e6361726e6174696f6e00a86576656e745f6e6f43a66e6f775f6d73cd1292a672616e646f6d81a17394cfb119c0b305985e50cf9810817f7fafe8cecf6a858b3e60e3a1f2cf75d295083184fd86a76f75747075747342a472696e67924290a57365617473820189a6706c61796572ba30316d617261636a7467777673647a6265337135656a71656161a46e616d65a3416e61a4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e9a7a773657373696f6eba30316d61726164746437726a6173636562716d78307630747933a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a645a2a66c6173745f6e02ad617761795f73696e63655f6d73cd11bbaa6a6f696e65645f73657102ac69735f756e636c61696d6564c20289a6706c61796572ba30316d617261636d73306733303976386d6530636362716d3266a46e616d65a362656ea4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e9b0a773657373696f6eba30316d617261647464676374706830623563337733336e723236a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a645a2a66c6173745f6e01ad617761795f73696e63655f6d73cd11b4aa6a6f696e65645f73657104ac69735f756e636c61696d6564c2a96e6578745f7365617403a674696d65727380a97075626c6973686564929184a36b6579a57469636b73a373657142a561745f6d73cd125ca464617461c402343780a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd125c', 1798260060412);
INSERT INTO public.storage VALUES ('ledger', '', 'ledger', 'total', '\x3432', 'b44edc58752b0e2d', 1798260055700);
INSERT INTO public.storage VALUES ('', '01maracjtgwvsdzbe3q5ejqeaa', 'deck', 'one', '\x7b226361726473223a5b312c322e352c227472c3aa73225d7d', '13757baa66355f58', 1798260058297);
INSERT INTO public.storage VALUES ('', '01maracjtgwvsdzbe3q5ejqeaa', 'deck', 'two', '\x6e756c6c', '4f55e1f331533524', 1798260058317);
INSERT INTO public.storage VALUES ('courier', '01maracjtgwvsdzbe3q5ejqeaa', 'keepsakes', 'coin', '\x35', '59d27d73e8cb4afd', 1798260058352);
INSERT INTO public.tickets VALUES ('01maradtay3caq5bx1p19hrwrw', 'duel', '01maracms09qk7m38w9xc5jgkj', 'Cid', NULL, 1, '{"mode":"ranked"}', '{}', 'waiting', NULL, NULL, 1798260058466, 1798260058466, 1798263658466, NULL);
ALTER TABLE ONLY public.applied_effects
    ADD CONSTRAINT applied_effects_pkey PRIMARY KEY (match_id, incarnation, event, idx);
ALTER TABLE ONLY public.channel_lines
    ADD CONSTRAINT channel_lines_pkey PRIMARY KEY (channel, number);
ALTER TABLE ONLY public.channels
    ADD CONSTRAINT channels_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.content
    ADD CONSTRAINT content_pkey PRIMARY KEY (collection, key);
ALTER TABLE ONLY public.content_state
    ADD CONSTRAINT content_state_pkey PRIMARY KEY (one);
ALTER TABLE ONLY public.credentials
    ADD CONSTRAINT credentials_pkey PRIMARY KEY (kind, key);
ALTER TABLE ONLY public.formed_matches
    ADD CONSTRAINT formed_matches_pkey PRIMARY KEY (match_id);
ALTER TABLE ONLY public.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.match_players
    ADD CONSTRAINT match_players_pkey PRIMARY KEY (match_id, player);
ALTER TABLE ONLY public.matches
    ADD CONSTRAINT matches_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.meta
    ADD CONSTRAINT meta_pkey PRIMARY KEY (one);
ALTER TABLE ONLY public.module_heads
    ADD CONSTRAINT module_heads_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.module_signatures
    ADD CONSTRAINT module_signatures_pkey PRIMARY KEY (digest, signature);
ALTER TABLE ONLY public.modules
    ADD CONSTRAINT modules_pkey PRIMARY KEY (digest);
ALTER TABLE ONLY public.names
    ADD CONSTRAINT names_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.parties
    ADD CONSTRAINT parties_code_key UNIQUE (code);
ALTER TABLE ONLY public.parties
    ADD CONSTRAINT parties_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.party_members
    ADD CONSTRAINT party_members_pkey PRIMARY KEY (player);
ALTER TABLE ONLY public.players
    ADD CONSTRAINT players_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.queue_waits
    ADD CONSTRAINT queue_waits_pkey PRIMARY KEY (queue);
ALTER TABLE ONLY public.refresh_tokens
    ADD CONSTRAINT refresh_tokens_pkey PRIMARY KEY (family);
ALTER TABLE ONLY public.revocations
    ADD CONSTRAINT revocations_pkey PRIMARY KEY (family);
ALTER TABLE ONLY public.saves
    ADD CONSTRAINT saves_pkey PRIMARY KEY (match_id);
ALTER TABLE ONLY public.storage
    ADD CONSTRAINT storage_pkey PRIMARY KEY (module, owner, collection, key);
ALTER TABLE ONLY public.tickets
    ADD CONSTRAINT tickets_pkey PRIMARY KEY (id);
CREATE UNIQUE INDEX content_version ON public.content USING btree (version);
CREATE INDEX credentials_player ON public.credentials USING btree (player);
CREATE INDEX formed_matches_time ON public.formed_matches USING btree (formed_at);
CREATE INDEX match_players_player ON public.match_players USING btree (player);
CREATE INDEX matches_leased ON public.matches USING btree (owner, owner_generation) WHERE ((ended_at IS NULL) AND ((kind = 'zone'::text) OR (name IS NOT NULL) OR (durability = 'stored'::text)));
CREATE INDEX matches_live_backup ON public.matches USING btree (backup) WHERE ((backup IS NOT NULL) AND (ended_at IS NULL));
CREATE INDEX matches_live_creator ON public.matches USING btree (creator) WHERE ((creator IS NOT NULL) AND (ended_at IS NULL));
CREATE UNIQUE INDEX matches_live_name ON public.matches USING btree (name) WHERE ((name IS NOT NULL) AND (ended_at IS NULL));
CREATE INDEX matches_live_owner ON public.matches USING btree (owner, status) WHERE (ended_at IS NULL);
CREATE UNIQUE INDEX matches_live_quick ON public.matches USING btree (quick_key) WHERE ((quick_key IS NOT NULL) AND (ended_at IS NULL));
CREATE INDEX matches_over ON public.matches USING btree (ended_at) WHERE (ended_at IS NOT NULL);
CREATE INDEX modules_name ON public.modules USING btree (name, published_at);
CREATE INDEX names_match ON public.names USING btree (match_id);
CREATE INDEX party_members_party ON public.party_members USING btree (party, number);
CREATE INDEX party_members_seen ON public.party_members USING btree (seen_at);
CREATE INDEX refresh_tokens_expiry ON public.refresh_tokens USING btree (expires_at);
CREATE INDEX refresh_tokens_player ON public.refresh_tokens USING btree (player);
CREATE INDEX revocations_time ON public.revocations USING btree (revoked_at);
CREATE INDEX tickets_expiry ON public.tickets USING btree (expires_at) WHERE (state <> 'matched'::text);
CREATE UNIQUE INDEX tickets_live ON public.tickets USING btree (queue, player) WHERE (state = ANY (ARRAY['waiting'::text, 'matched'::text]));
CREATE INDEX tickets_match ON public.tickets USING btree (match_id) WHERE (match_id IS NOT NULL);
CREATE INDEX tickets_party ON public.tickets USING btree (party) WHERE (party IS NOT NULL);
CREATE INDEX tickets_player ON public.tickets USING btree (player);
CREATE INDEX tickets_waiting ON public.tickets USING btree (queue, created_at) WHERE (state = 'waiting'::text);
ALTER TABLE ONLY public.applied_effects
    ADD CONSTRAINT applied_effects_match_id_fkey FOREIGN KEY (match_id) REFERENCES public.matches(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.channel_lines
    ADD CONSTRAINT channel_lines_channel_fkey FOREIGN KEY (channel) REFERENCES public.channels(name);
ALTER TABLE ONLY public.credentials
    ADD CONSTRAINT credentials_player_fkey FOREIGN KEY (player) REFERENCES public.players(id) DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE ONLY public.match_players
    ADD CONSTRAINT match_players_match_id_fkey FOREIGN KEY (match_id) REFERENCES public.matches(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.module_heads
    ADD CONSTRAINT module_heads_digest_fkey FOREIGN KEY (digest) REFERENCES public.modules(digest);
ALTER TABLE ONLY public.module_signatures
    ADD CONSTRAINT module_signatures_digest_fkey FOREIGN KEY (digest) REFERENCES public.modules(digest) ON DELETE CASCADE;
ALTER TABLE ONLY public.names
    ADD CONSTRAINT names_match_id_fkey FOREIGN KEY (match_id) REFERENCES public.matches(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.party_members
    ADD CONSTRAINT party_members_party_fkey FOREIGN KEY (party) REFERENCES public.parties(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.refresh_tokens
    ADD CONSTRAINT refresh_tokens_player_fkey FOREIGN KEY (player) REFERENCES public.players(id) DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE ONLY public.saves
    ADD CONSTRAINT saves_match_id_fkey FOREIGN KEY (match_id) REFERENCES public.matches(id) ON DELETE CASCADE;
