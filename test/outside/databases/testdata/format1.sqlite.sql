BEGIN TRANSACTION;
CREATE TABLE durable_grains (grain TEXT PRIMARY KEY, created BIGINT NOT NULL, version BIGINT NOT NULL, newest BIGINT NOT NULL,
  expires BIGINT NOT NULL, data TEXT NOT NULL);
INSERT INTO "durable_grains" VALUES('counter/a',1,4,946684803030000,0,'{"State":{"Sum":5},"Keys":true,"Pinned":true,"Sent":946684803030000,"Undelivered":4}');
INSERT INTO "durable_grains" VALUES('counter/deleted',1,2,946684802030000,946771202030,'{"Keys":true}');
INSERT INTO "durable_grains" VALUES('counter/b',1,1,0,0,'{"State":{"Log":[1]}}');
CREATE TABLE durable_meta (
  id INTEGER PRIMARY KEY, format INTEGER NOT NULL, purged BIGINT NOT NULL, floor BIGINT NOT NULL);
INSERT INTO "durable_meta" VALUES(1,1,0,0);
CREATE TABLE durable_receipts (grain TEXT NOT NULL, id TEXT NOT NULL, born BIGINT NOT NULL, expires BIGINT NOT NULL,
  data TEXT NOT NULL, PRIMARY KEY (grain, id)) WITHOUT ROWID;
INSERT INTO "durable_receipts" VALUES('/members','LXI752RCFXQTNQTN',0,946771201010,'');
INSERT INTO "durable_receipts" VALUES('/members','YKER3NW2IG62YJQO',0,946771202020,'');
INSERT INTO "durable_receipts" VALUES('counter/a','35d013b56d9b0d375f33845f06b03',946684802030000,946771202030,'{"Outcome":{"Reply":{}}}');
INSERT INTO "durable_receipts" VALUES('counter/a','35d013b661bf045dfa9aaf5d0b30b',946684803030000,946771203030,'{"Outcome":{"Reply":{}}}');
INSERT INTO "durable_receipts" VALUES('counter/a','key:LHDhK3oGRvkiefQnx7OOczTY',946684802030000,0,'{"Outcome":{"Reply":5},"Digest":"jy-zBZTPbRwp9lGfTvW4qhXZ"}');
INSERT INTO "durable_receipts" VALUES('counter/a','key:g8h00z6L_3PKqnYsec0e0QHX',946684802030000,0,'{"Outcome":{"Errors":["adding -1: the sum would be negative","the sum would be negative"]},"Digest":"iy-VWQxPkerkEi5PxzkseM62"}');
INSERT INTO "durable_receipts" VALUES('counter/deleted','35d013b56d9b0dd6223323f6473b5',946684802030000,946771202030,'{"Outcome":{"Reply":{}}}');
INSERT INTO "durable_receipts" VALUES('counter/deleted','key:LHDhK3oGRvkiefQnx7OOczTY',946684802030000,946771202030,'{"Outcome":{"Reply":5},"Digest":"jy-zBZTPbRwp9lGfTvW4qhXZ"}');
CREATE TABLE durable_work (grain TEXT NOT NULL, sender TEXT NOT NULL, name TEXT NOT NULL, kind TEXT NOT NULL, shard INTEGER NOT NULL,
  due BIGINT NOT NULL, failing INTEGER NOT NULL, since BIGINT NOT NULL, failure TEXT NOT NULL, data TEXT NOT NULL,
  PRIMARY KEY (grain, sender, name));
INSERT INTO "durable_work" VALUES('counter/b','counter/a','00035d013b56d9b1','counter',7,946684807030,1,946684802030,'this note is broken','{"Type":"Note","Body":{"N":2}}');
INSERT INTO "durable_work" VALUES('counter/b','counter/a','00035d013b56d9b2','counter',7,946684807030,1,946684802030,'','{"Type":"Note","Body":{"N":3}}');
INSERT INTO "durable_work" VALUES('topic:changes/:k','counter/a','00035d013b661bf0','topic:changes',13,946684803030,0,0,'','{"Type":"event","Body":{"Sum":5}}');
INSERT INTO "durable_work" VALUES('counter/a','','later','counter',13,946684823030,0,0,'','{"Type":"Note","Body":{"N":7}}');
CREATE INDEX durable_grains_expiry ON durable_grains (expires) WHERE expires > 0;
CREATE INDEX durable_receipts_expiry ON durable_receipts (expires) WHERE expires > 0;
CREATE INDEX durable_work_of_grain ON durable_work (grain, due, name);
CREATE INDEX durable_work_of_shard ON durable_work (kind, failing, shard, due);
CREATE INDEX durable_work_of_sender ON durable_work (sender) WHERE sender <> '';
COMMIT;
