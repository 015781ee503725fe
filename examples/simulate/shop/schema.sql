create table products (id int primary key, stock int not null);
create table orders (id serial primary key, product int not null, status text default 'open');
insert into products values (1, 3);
