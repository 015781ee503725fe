create table accounts (id int primary key, balance int not null);
create table transfers (id text not null, made_at timestamptz default now());
insert into accounts values (1, 1000), (2, 1000), (3, 1000);
