int with_interest(int balance);
